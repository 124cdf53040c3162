using System.Text.Json.Nodes;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Builds a stand-in for a language's official image from this host's installed packages.</summary>
/// <param name="Packages">They bring their dependencies. A shell and the usual commands are always there.</param>
internal sealed record DebianImage(params string[] Packages)
{
    // Debian lists files in /bin and /lib, which are links into /usr. Python's byte code is in no list. The host's
    // /tmp may change while it is read, which tar reports as an error.
    private const string Pack = """
        list=$0.list; trees=$1; shift
        dpkg -L "$@" | grep '^/.' | sed -E 's,^/(bin|sbin|lib|lib64)(/|$),/usr/\1\2,' |
          grep -Ev '^/(\.|usr/(include|share/(doc|man|info|locale|ri|lintian)))(/|$)|/gconv/|\.(a|jmod)$' |
          grep -Pv '/django/.*/locale/(?!en(/|$)|__)' >"$list"
        for cache in $(sed -n 's,/[^/]*\.py$,/__pycache__,p' "$list" | sort -u); do
          [ ! -d "$cache" ] || trees="$trees $cache"
        done
        find /bin /sbin /lib /lib64 -maxdepth 0 >>"$list" || true
        [ -z "$trees" ] || find $trees >>"$list"
        mkdir -p "$0.root"; mkdir -p -m 1777 "$0.root/tmp"
        grep -vx /tmp "$list" | sort -u | tar cf "$0" --no-recursion --ignore-failed-read -T - -C "$0.root" tmp
        """;

    private static readonly string[] Essential = ["dash", "coreutils", "tar", "gzip", "grep", "sed"];

    // Only their maintainer scripts need these.
    private static readonly string[] Omitted = ["dpkg", "debconf", "perl", "perl-base", "ucf", "adduser", "python3"];

    /// <summary>Directories of this host that belong to no package. The paths have no spaces.</summary>
    public string[] Trees { get; init; } = [];

    /// <summary><c>NAME=value</c>.</summary>
    public string[] Variables { get; init; } = [];

    /// <summary>Skips the test if a package is not installed.</summary>
    /// <param name="layers">Go on top.</param>
    public async Task<TestImage> BuildAsync(Scratch scratch, params byte[][] layers)
    {
        var packages = await WithDependenciesAsync(scratch);
        var path = scratch[$"{Guid.NewGuid():n}.tar"];
        var packed = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, null,
            ["-ec", Pack, path, string.Join(' ', Trees), .. packages]);
        Assert.True(packed.ExitCode == 0, $"{packed}");
        var files = await File.ReadAllBytesAsync(path, TestContext.Current.CancellationToken);
        File.Delete(path);
        var users = TestImage.Layer(TestImage.Text("etc/passwd", "root:x:0:0::/root:/bin/sh\n"));
        string[] variables = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin", "LANG=C.UTF-8", .. Variables];
        var program = new JsonObject { ["Env"] = new JsonArray([.. variables.Select(one => (JsonNode)one)]) };
        return TestImage.Of(program, [files, users, .. layers]);
    }

    private async Task<HashSet<string>> WithDependenciesAsync(Scratch scratch)
    {
        Assert.SkipWhen(TestImage.FindBinary("dpkg-query") is null, "this host is not Debian");
        var listed = await BinaryProcess.RunAsync("dpkg-query", scratch.DirectoryPath, null,
            ["-Wf", @"${db:Status-Status}\t${Package}\t${Depends},${Pre-Depends}\n"]);
        var installed = listed.Output.Split('\n').Select(line => line.Split('\t'))
            .Where(fields => fields[0] == "installed").ToLookup(fields => fields[1], fields => fields[2]);
        foreach (var name in Packages) Assert.SkipUnless(installed.Contains(name), $"{name} is not installed");

        var found = new HashSet<string>();
        var pending = new Stack<string>([.. Essential, .. Packages]);
        while (pending.TryPop(out var name))
        {
            if (!found.Add(name)) continue;

            // Such as "libc6 (>= 2.34), python3:any | pypy3".
            foreach (var choice in installed[name].First().Split(','))
            {
                var names = choice.Split('|', StringSplitOptions.TrimEntries).Select(one => one.Split(' ', ':')[0]);
                if (names.FirstOrDefault(installed.Contains) is { } one && !Omitted.Contains(one)) pending.Push(one);
            }
        }

        return found;
    }
}
