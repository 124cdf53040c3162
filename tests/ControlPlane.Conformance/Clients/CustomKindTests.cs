namespace ControlPlane.Conformance.Clients;

/// <summary>kubectl handles a custom kind like a built-in one.</summary>
public sealed class CustomKindTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task A_kind_is_defined_used_explained_and_deleted()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "custom";
        await kubectl.OkAsync("create", "namespace", space);
        await kubectl.OkAsync("apply", "-f", Example("customresourcedefinition.yaml"));
        await kubectl.OkAsync("wait", "--for=condition=established", "crd/websites.example.dev");
        await using var watch = kubectl.Start("-n", space, "get", "websites", "-w");
        Assert.Equal(
            "website.example.dev/hello created\n",
            await kubectl.OkAsync("-n", space, "apply", "-f", Example("website.yaml")));
        await watch.WaitForLineAsync("hello");
        Assert.Equal(
            "website.example.dev/hello unchanged\n",
            await kubectl.OkAsync("-n", space, "apply", "-f", Example("website.yaml")));
        // The CRD determines which patch types kubectl can send.
        Assert.Equal("website.example.dev/hello configured\n", await kubectl.OkWithInputAsync(
            Website("""{html: x, port: 8080}""", "hello"), "-n", space, "apply", "-f", "-"));
        Assert.Matches(@"NAME\s+PORT\s+READY\s+AGE\nhello\s+8080\s+\d+s\n", await In(space, "get", "web"));
        Assert.Contains("website.example.dev/hello", await In(space, "get", "all"));

        await In(space, "patch", "web", "hello", "--type=merge", "-p", """{"spec":{"port":81}}""");
        await In(space, "patch", "web", "hello", "--type=json", "-p",
            """[{"op":"replace","path":"/spec/port","value":82}]""");
        await In(space, "patch", "web", "hello", "--type=merge", "--subresource=status", "-p",
            """{"status":{"ready":true,"replicas":1}}""");
        Assert.Equal("website.example.dev/hello scaled\n", await In(space, "scale", "web/hello", "--replicas=3"));
        Assert.Equal("82 3 true", await In(
            space, "get", "web", "hello", "-o", "jsonpath={.spec.port} {.spec.replicas} {.status.ready}"));

        var explained = await kubectl.OkAsync("explain", "website.spec");
        Assert.Contains("What is served.", explained);
        Assert.Matches(@"port\s+<integer>", explained);

        var unknown = await kubectl.RejectedAsync(Website("""{html: x, prot: 1}"""), "-n", space, "apply", "-f", "-");
        Assert.Contains("unknown field \"spec.prot\"", unknown);
        var wrong = await kubectl.RejectedAsync(Website("""{html: "", port: 0}"""), "-n", space, "create", "-f", "-");
        Assert.Contains("spec.port in body should be greater than or equal to 1", wrong);
        Assert.Contains("spec.html in body should be at least 1 chars long", wrong);

        var broken = await kubectl.RejectedAsync(
            Website("""{html: x, port: 443, replicas: 2}"""), "-n", space, "create", "-f", "-");
        Assert.Contains("spec: Invalid value: \"object\": port 443 is for one server", broken);

        await In(space, "patch", "web", "hello", "--type=merge", "-p", """{"metadata":{"finalizers":["a.test/b"]}}""");
        await In(space, "delete", "web", "hello", "--wait=false");
        Assert.NotEqual("", await In(space, "get", "web", "hello", "-o", "jsonpath={.metadata.deletionTimestamp}"));
        await In(space, "patch", "web", "hello", "--type=merge", "-p", """{"metadata":{"finalizers":null}}""");
        await In(space, "wait", "--for=delete", "web/hello");

        await kubectl.OkAsync("-n", space, "apply", "-f", Example("website.yaml"));
        // Waits until the objects are deleted too.
        await kubectl.OkAsync("delete", "crd", "websites.example.dev");
        // kubectl's discovery cache still has the kind, so it sends the request.
        Assert.Contains("(NotFound): Unable to list", await kubectl.RejectedAsync("", "-n", space, "get", "web"));

        Task<string> In(string @namespace, params string[] arguments) =>
            kubectl.OkAsync(["-n", @namespace, .. arguments]);
    }

    private static string Website(string spec, string name = "other") =>
        $"apiVersion: example.dev/v1\nkind: Website\nmetadata:\n  name: {name}\nspec: {spec}\n";

    private static string Example(string name) => Path.Combine(AppContext.BaseDirectory, "examples", name);
}
