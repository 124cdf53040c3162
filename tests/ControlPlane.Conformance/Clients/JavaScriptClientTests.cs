using ControlPlane.Harness;

namespace ControlPlane.Conformance.Clients;

/// <summary>Tests the official Kubernetes JavaScript client on Node.js.</summary>
public sealed class JavaScriptClientTests(DevServer server) : IClassFixture<DevServer>
{
    private const string Package = "@kubernetes/client-node";

    [Fact]
    public async Task Typed_calls_patches_pages_errors_and_logs_work_as_the_client_expects()
    {
        var node = NodeClient.Find(Package);
        await using var script = node.Start(
            server.Scratch.DirectoryPath, "kubernetes-crud.mjs", server.KubeConfig, "script");
        await script.WaitForLineAsync("end");
        Assert.Equal(
            """
            created: one 1 true
            replaced: {"a":"1","b":"2"}
            application/merge-patch+json: {"a":"1","b":"2","c":"3"}
            application/strategic-merge-patch+json: {"b":"2","c":"3"}
            application/json-patch+json: {"b":"4","c":"3"}
            pages: one two
            selected: one
            missing: 404 NotFound
            taken: 409 AlreadyExists
            stale: 409 Conflict
            invalid: 422 Invalid
            log: from the pod
            left: two
            end

            """, script.Output);
    }

    [SlowFact]
    public async Task An_informer_survives_a_server_crash_and_restart()
    {
        var node = NodeClient.Find(Package);
        using var scratch = new Scratch();
        var kubeconfig = scratch["kubeconfig"];
        // Use a fixed port, so that the informer finds the restarted server at the same address.
        string[] start = ["dev", "--data", scratch["data"], "--listen",
            $"127.0.0.1:{Scratch.FreePorts(1)[0]}", "--dashboard-listen", "127.0.0.1:0", "--kubeconfig", kubeconfig];
        await using var first = BinaryProcess.Start(scratch.DirectoryPath, start);
        await first.WaitForLineAsync("Ready: ");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, kubeconfig, scratch);
        await kubectl.OkAsync("create", "namespace", "followed");
        await kubectl.OkAsync("-n", "followed", "create", "configmap", "early");

        await using var informer = node.Start(scratch.DirectoryPath, "informer.mjs", kubeconfig, "followed");
        await informer.WaitForLineAsync("add early");
        await kubectl.OkAsync("-n", "followed", "create", "configmap", "doomed");
        await informer.WaitForLineAsync("add doomed");
        await kubectl.OkAsync("-n", "followed", "label", "configmap", "early", "a=b");
        await informer.WaitForLineAsync("update early");

        first.KillHard();
        await informer.WaitForLineAsync("error ");
        await using var second = BinaryProcess.Start(scratch.DirectoryPath, start);
        await second.WaitForLineAsync("Ready: ");
        await kubectl.OkAsync("-n", "followed", "delete", "configmap", "doomed");
        await kubectl.OkAsync("-n", "followed", "create", "configmap", "late");
        await informer.WaitForLineAsync("add late");
        await informer.WaitForLineAsync("delete doomed");
        informer.WriteLine("show");
        Assert.Equal("holds early late", await informer.WaitForLineAsync("holds "));
    }
}
