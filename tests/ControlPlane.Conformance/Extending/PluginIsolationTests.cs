using ControlPlane.Harness;

namespace ControlPlane.Conformance.Extending;

/// <summary>Objects that really crash or hang the process of a hosted plug-in.</summary>
public sealed class PluginIsolationTests(DevServer server) : IClassFixture<DevServer>
{
    private const string Faults = "/apis/test.dev/v1/namespaces/default/faults";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "plugins")]
    public async Task Each_bad_object_is_named_in_an_event_and_the_others_go_on()
    {
        File.Copy(Path.Combine(AppContext.BaseDirectory, "faults.cs"), server.Scratch["faults.cs"]);
        var added = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, server.Scratch.DirectoryPath, null,
            ["plugin", "add", "faults.cs", "--kubeconfig", server.KubeConfig]);
        Assert.True(added.ExitCode == 0, added.ToString());
        using var cluster = new JsonCluster(server.KubeConfig);
        await cluster.UntilAsync(Faults, list => list is not null);

        (string Action, string Message)[] faults =
        [
            ("overflow", "crashed during its reconcile"), ("exit", "crashed during its reconcile"),
            ("hang", "has not returned in 5 s"), ("exit-in-call", "crashed during its call"),
        ];
        foreach (var (action, message) in faults)
        {
            await CreateAsync(action, action);
            await cluster.UntilAsync("/api/v1/namespaces/default/events", list => list.Items("items").Any(one =>
                one.Text("reason") == "SetAside" && one.Text("involvedObject", "name") == action
                && one.Text("message").Contains(message)));
            await CreateAsync($"beside-{action}", "none");
            await UntilDoneAsync($"beside-{action}");
            await cluster.PatchAsync($"{Faults}/{action}", "spec: {action: none}");
            await UntilDoneAsync(action);
        }

        Task CreateAsync(string name, string action) => cluster.CreateAsync(
            Faults,
            $"{{apiVersion: test.dev/v1, kind: Fault, metadata: {{name: {name}}}, spec: {{action: {action}}}}}");

        Task UntilDoneAsync(string name) =>
            cluster.UntilAsync($"{Faults}/{name}", found => found.Flag("status", "done") == true);
    }
}
