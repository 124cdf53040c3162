using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Builds.Building;

/// <summary>
/// Runs a build command in a pod. The client streams the source in and the result out, and pushes the image itself,
/// so the pod needs no credentials.
/// </summary>
internal sealed class AppBuild(Cluster cluster, AppStore store, Terminal terminal, TimeSpan timeout)
{
    public const long DefaultUserId = 1000;

    private const string Process = "build";

    // Standard output carries the result, so the command's output goes to standard error. The subdirectory of the
    // cache belongs to the user, which some tools require of $HOME. Few volumes enforce their size, so a cache above $1
    // KiB is emptied. Go makes its own read-only.
    // The output is copied to that of the pod's idle process, for `app logs`. The wait for tee is bounded, because a
    // compiler's daemon can hold the pipe open.
    private const string Script = """
        mkdir -p "$HOME"; mkdir -p -m 700 "$TMPDIR"; cd /app; tar xf - --strip-components=1
        log=; copier=; code=0
        for process in /proc/[0-9]*; do
          if read -r name <$process/comm && [ "$name" = sleep -a -w $process/fd/1 ]; then log=$process/fd/1; fi
        done 2>/dev/null
        if [ "$log" ] && command -v tee >/dev/null && mkfifo /tmp/.output 2>/dev/null; then
          tee -a $log </tmp/.output >&2 & copier=$!
          exec 3>/tmp/.output
        else exec 3>&2; fi
        /bin/sh -ec "$0" >&3 2>&3 3>&- </dev/null || code=$?
        exec 3>&-
        for pause in 0.02 0.1 0.4 1; do kill -0 "$copier" 2>/dev/null && sleep $pause || break; done
        used=$(du -sk "$HOME" 2>/dev/null) || :; used=${used%%[!0-9]*}
        if [ "$1" -gt 0 ] && [ "${used:-0}" -gt "$1" ]; then
          echo "The cache has $((used / 1024)) MiB, and is emptied; build.cache sets its size" >&2
          chmod -R u+w "$HOME" || :; rm -rf "$HOME" || :
        fi
        [ $code = 0 ] || exit $code
        tar cf - .
        """;

    // Java takes its home from /etc/passwd, and ignores $HOME.
    private const string JavaHome = "export JAVA_TOOL_OPTIONS=\"-Duser.home=$HOME $JAVA_TOOL_OPTIONS\"; ";

    // A scheduler's verdict, and a live agent's first report, each take much less.
    private static readonly TimeSpan SchedulingTime = TimeSpan.FromSeconds(10), ReportTime = TimeSpan.FromSeconds(60);

    /// <param name="app">Its image is the base image, which must have been pushed.</param>
    /// <param name="output">Receives the built directory as a tar archive.</param>
    public async Task RunAsync(
        AppVersion app, string command, DirectoryLayer source, Stream output, CancellationToken stop)
    {
        command = JavaHome + command;
        var cache = await CacheAsync(app, stop);
        await using var input = await source.OpenTarAsync(stop);
        terminal.Out.WriteLine($"{Process}: running");
        var started = TimeProvider.System.GetTimestamp();
        int code;
        try
        {
            code = await RunWithAsync(cache);
        }
        catch (CacheUnavailableException stuck)
        {
            terminal.Error.WriteLine($"warning: building without a cache: {stuck.Message.TrimEnd('.')}. If its node is "
                + $"gone for good: controlplane delete pvc {cache} -n {app.Namespace}");
            code = await RunWithAsync(null);
        }

        if (code != 0)
        {
            // 137 is SIGKILL: the pod has outlived the timeout, or its memory limit.
            var hint = code == 137 ? "; it needs a longer --timeout, or more build.memory" : "";
            throw new UserException($"build failed: it exited with code {code}{hint}", "Nothing was rolled out.");
        }

        var elapsed = TimeProvider.System.GetElapsedTime(started);
        terminal.Out.WriteLine($"{Process}: succeeded in {elapsed.TotalSeconds:F1}s");

        async Task<int> RunWithAsync(string? claim)
        {
            // A tenth stays free, so that a volume that does enforce its size is emptied too.
            var limitKiB = claim is null ? 0 : Quantity.Parse(app.Settings.Build.CacheSize).Value / 1024 / 10 * 9;
            string[] words =
                ["/bin/sh", "-ec", Script.ReplaceLineEndings("\n"), command.ReplaceLineEndings("\n"), $"{limitKiB}"];
            var runner = new OneOffPod(cluster, store, terminal, timeout)
            {
                OnPending = claim is null ? null : pod => RequireNode(pod, TimeProvider.System.GetElapsedTime(started)),
            };
            var exitCode = await runner.RunAsync(PodOf(app, claim, timeout), words, () => input, output, stop);
            if (runner.ImposedEnd is not { } end) return exitCode;
            throw new UserException($"build failed: it {end.Summary}", "Nothing was rolled out.");
        }
    }

    // A developer may not read nodes, so only the pod shows that the cache's node is down, drained or full.
    private static void RequireNode(Pod pod, TimeSpan waited)
    {
        if (!pod.IsBound && waited > SchedulingTime && pod.Status.Conditions.Find("PodScheduled") is { } verdict)
        {
            throw new CacheUnavailableException($"{verdict.Message}");
        }

        var isUnreported = pod.IsBound && pod.Status.ContainerStatuses is [];
        if (isUnreported && (waited > ReportTime || pod.Metadata.IsBeingDeleted))
        {
            throw new CacheUnavailableException($"node {pod.Spec.NodeName} does not respond");
        }
    }

    /// <param name="cache">The name of a claim, or null.</param>
    internal static JsonObject PodOf(AppVersion app, string? cache, TimeSpan lifetime)
    {
        var user = app.UserId is > 0 and var own ? own : DefaultUserId;
        var settings = AppSettings.Empty.WithProcess(Process, app.Settings.Build.Resources);
        var pod = (app with { Settings = settings, UserId = user }).IdlePod(Process, lifetime);
        var spec = pod.ObjectOrNew("spec");
        var container = pod.Items("spec", "containers").Single();

        // Otherwise it gets its queue's default. The pull of the image and the command each have the timeout.
        spec["activeDeadlineSeconds"] = (long)Math.Min(Math.Ceiling(2 * lifetime.TotalSeconds), int.MaxValue);
        DefaultDeadline.Mark(pod);

        // A build runs the install scripts of third parties. It gets no token, and only the config that it lists.
        spec["automountServiceAccountToken"] = false;
        spec["enableServiceLinks"] = false;
        container.Remove("envFrom");
        ContainerEdits.SetItem(container, "env", "HOME", "value", $"/cache/{user}");
        ContainerEdits.SetItem(container, "env", "GOPATH", "value", $"/cache/{user}/go");

        // Ruby rejects /tmp itself: an emptyDir is writable by all, and has no sticky bit.
        ContainerEdits.SetItem(container, "env", "TMPDIR", "value", "/tmp/build");
        ContainerEdits.SetItem(container, "env", "BASE_IMAGE", "value", app.Image);
        foreach (var name in app.Settings.Build.Config)
        {
            var key = new JsonObject { ["name"] = $"{app.Name}-env", ["key"] = name };

            // A database's URL is set by the first release, which follows the first build.
            if (AppDatabase.AllOf(app).Exists(database => database.Variable == name)) key["optional"] = true;
            ContainerEdits.SetItem(container, "env", name, "valueFrom", new JsonObject { ["secretKeyRef"] = key });
        }

        foreach (var name in (string[])["app", "tmp", "cache"])
        {
            var claim = name == "cache" && cache is not null ? new JsonObject { ["claimName"] = cache } : null;
            ContainerEdits.SetItem(
                spec, "volumes", name, claim is null ? "emptyDir" : "persistentVolumeClaim", claim ?? []);
            ContainerEdits.SetItem(container, "volumeMounts", name, "mountPath", $"/{name}");
        }

        return pod;
    }

    private async Task<string?> CacheAsync(AppVersion app, CancellationToken stop)
    {
        var name = $"{app.Name}.build-cache";
        var size = app.Settings.Build.CacheSize;
        if (Quantity.Parse(size) == Quantity.Zero) return null;
        try
        {
            var claim = await store.ClaimAsync(name, size, stop);

            // The script bounds the cache, so a claim that cannot shrink needs no warning.
            await store.ResizeAsync(claim, size, stop);
        }
        catch (ApiException race) when (race.Status.Code == 409)
        {
            // A concurrent build has created it.
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            terminal.Error.WriteLine($"warning: building without a cache: {denied.Message}");
            return null;
        }

        return name;
    }

    private sealed class CacheUnavailableException(string message) : Exception(message);
}
