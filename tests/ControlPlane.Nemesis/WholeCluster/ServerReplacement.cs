using ControlPlane.Harness;
using ControlPlane.Nemesis.Targets;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>Replaces servers that lose their disks, with the commands of the manual.</summary>
internal sealed class ServerReplacement(Members hosts, Group group, ImageWorkload images, PodEvidence pods)
{
    private IEnumerable<string> Nodes => Enumerable.Range(0, hosts.Count).Skip(hosts.FirstCount)
        .Select(agent => ClusterTarget.NameOf(hosts.Layout, agent));

    /// <summary>
    /// Pushes an image while one server is down, and then replaces the two that stored it. The image survives only if
    /// the member commands wait for its copies.
    /// </summary>
    public async Task RunAsync(int absent)
    {
        var first = (absent + 1) % hosts.FirstCount;
        var second = (absent + 2) % hosts.FirstCount;
        group.Log($"Kill {Layout.NameOf(absent)} for one push");
        await hosts.KillAsync(absent);
        await pods.RequireCallsAsync(Nodes);
        await Waiting.UntilAsync(async () => await images.TryPushAsync(first) ? null : "a majority rejects a push");
        hosts.Start(absent);
        await Waiting.UntilReadyAsync(hosts, absent);
        await ReplaceAsync(first, through: absent);
        await ReplaceAsync(second, through: absent);
    }

    private async Task ReplaceAsync(int server, int through)
    {
        var name = Layout.NameOf(server);
        group.Log($"Replace {name} with an empty disk");
        await hosts.KillAsync(server);
        hosts.Wipe(server);
        await Task.WhenAll(pods.RequireCallsAsync(Nodes), MemberAsync(through, "remove", name));
        await MemberAsync(through, "add", name, "--peer-address", hosts.Layout.ProxyAddress(server));
        hosts.Start(server, joins: [.. Enumerable.Range(0, hosts.FirstCount)]);
        await MemberAsync(through, "promote", name, "--wait", "45");
        await Waiting.UntilReadyAsync(hosts, server);
    }

    // Repeats the command as an operator would: a removal is rejected until the blobs are on enough other servers.
    private Task MemberAsync(int through, params string[] words) => Waiting.UntilAsync(async () =>
    {
        var result = await RunAsync(words);
        if (result.ExitCode == 0) return null;

        // A change whose outcome was unknown may have been applied.
        var listed = (await RunAsync("list")).Output;
        var row = listed.Split('\n').FirstOrDefault(line => line.StartsWith($"{words[1]} "));
        var isDone = listed.Length > 0 && words[0] switch
        {
            "remove" => row is null,
            "add" => row is not null,
            _ => row?.Contains("learner") == false,
        };
        var problem = $"member {string.Join(' ', words)}: {result.Error.Trim().Split('\n')[^1]}";
        group.Log(problem);
        return isDone ? null : problem;

        Task<Finished> RunAsync(params string[] arguments) => BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, hosts.Layout.Scratch.DirectoryPath, null,
            ["member", .. arguments, "--kubeconfig", ClusterTarget.KubeConfigOf(hosts.Layout, through)]);
    });
}
