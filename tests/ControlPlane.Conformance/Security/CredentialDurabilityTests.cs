using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Security;

/// <summary>Checks in the system calls that a power loss cannot leave a key or a credential empty or unnamed.</summary>
public sealed class CredentialDurabilityTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public CredentialDurabilityTests() =>
        Assert.SkipWhen(TestImage.FindBinary("strace") is null, "strace is not installed");

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task Init_syncs_every_key_and_credential()
    {
        var init = await BinaryProcess.RunAsync("strace", _scratch.DirectoryPath, null, Traced("init", "--data", "d"));
        Assert.True(init.ExitCode == 0, $"{init}");
        var keys = Directory.GetFiles(_scratch["d/pki"]).Where(path => new FileInfo(path).LinkTarget is null).ToList();
        Assert.Contains(_scratch["d/pki/ca.key"], keys);
        Assert.Empty(Unsynced([.. keys, _scratch["d/pki"], _scratch["d/kubeconfig"], _scratch["d/join-token"]]));
    }

    [SlowFact]
    public async Task An_agent_syncs_its_certificate_and_its_identity()
    {
        await using var servers = await ServerGroup.StartAsync(_scratch, 1, onEtcd: false);
        await using var agent = BinaryProcess.Start("strace", _scratch.DirectoryPath, null,
            Traced("agent", "--kubeconfig", servers.KubeConfig(0), "--data", "a", "--runtime", "process"));
        await agent.WaitForLineAsync("Ready: ");
        Assert.Empty(Unsynced([_scratch["a/kubeconfig"], _scratch["a/agent-id"]]));
    }

    private static string[] Traced(params string[] command) => ["-f", "--seccomp-bpf", "-y", "-o", "trace", "-e",
        "trace=fsync,fdatasync,rename,renameat,renameat2", BinaryProcess.BinaryPath, .. command];

    // A path is durable if its content was synced, under any name, and then the directory that lists it.
    private IEnumerable<string> Unsynced(string[] paths)
    {
        HashSet<string> synced = [], listed = [];
        foreach (var line in File.ReadLines(_scratch["trace"]))
        {
            if (Regex.Match(line, @"sync\(\d+<([^>]+)>") is { Success: true, Groups: [_, var path] })
            {
                synced.Add(path.Value);
                listed.UnionWith(synced.Where(child => Path.GetDirectoryName(child) == path.Value));
            }
            else if (Regex.Match(line, @"rename.*""(.+)"".*""(.+)""") is { Success: true, Groups: [_, var a, var b] })
            {
                var from = a.Value;
                var to = b.Value;
                string Moved(string one) => $"{one}/".StartsWith($"{from}/") ? to + one[from.Length..] : one;
                synced = [.. synced.Where(one => one != to).Select(Moved)];
                listed = [.. listed.Where(one => one != from && one != to).Select(Moved)];
            }
        }

        return paths.Except(listed);
    }
}
