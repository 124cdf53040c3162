using System.Text;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;
using ControlPlane.Harness.Images;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Conformance.Security;

/// <summary>Checks that a process reads the system's root CAs if a connection needs them, and only then.</summary>
public sealed class SystemRootsTests : IDisposable
{
    // The roots of these tests, and those of the distributions.
    private const string AnyRoot = @"user-roots|/certs\b|cert\.pem|ca-certificates|ca-bundle";

    private readonly Scratch _scratch = new();

    public SystemRootsTests()
    {
        Directory.CreateDirectory(_scratch["user-roots"]);
        File.WriteAllText(_scratch["user-roots/ca.pem"], PemOf(FakeBackend.CaBundle));
        File.WriteAllText(_scratch["unrelated.pem"], PemOf(FakeBackend.UnrelatedBundle));
    }

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task A_server_an_agent_and_a_command_open_no_root_until_a_webhook_needs_one()
    {
        Assert.SkipWhen(TestImage.FindBinary("strace") is null, "strace is not installed");
        var variables = Variables("SSL_CERT_FILE=user-roots/ca.pem SSL_CERT_DIR=user-roots");
        var listen = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        await using var server = BinaryProcess.Start("strace", _scratch.DirectoryPath, variables,
            Traced("server", "--name", "s", "--data", "s", "--listen", listen));
        await server.WaitForLineAsync("Ready: ");
        await using var agent = BinaryProcess.Start("strace", _scratch.DirectoryPath, variables,
            Traced("agent", "--kubeconfig", "s/kubeconfig", "--data", "a"));
        await agent.WaitForLineAsync("Ready: ");
        var get = await BinaryProcess.RunAsync(
            "strace", _scratch.DirectoryPath, null, Traced("get", "namespaces", "--kubeconfig", "s/kubeconfig"));
        Assert.Contains("kube-system", get.Output);
        foreach (var command in (string[])["server", "agent", "get"])
        {
            var trace = await File.ReadAllLinesAsync(_scratch[$"{command}.trace"]);
            Assert.Contains(trace, call => call.Contains("libssl"));
            Assert.All(trace, call => Assert.DoesNotMatch(AnyRoot, call));
        }

        await using var backend = await FakeBackend.StartAsync();
        var webhook = backend.Webhook("check").Replace($", caBundle: '{FakeBackend.CaBundle}'", "");
        await ApplyAsync($$"""
            apiVersion: admissionregistration.k8s.io/v1
            kind: ValidatingWebhookConfiguration
            metadata: {name: check}
            webhooks:
            - { {{webhook}},
                rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [secrets]}] }
            """);
        await Eventually.UntilAsync(IsReviewedAsync, () => server.Output);
        Assert.Contains("user-roots/ca.pem", await File.ReadAllTextAsync(_scratch["server.trace"]));

        async Task<bool> IsReviewedAsync()
        {
            await ApplyAsync($"{{apiVersion: v1, kind: Secret, metadata: {{name: s-{Guid.NewGuid()}}}}}");
            return !backend.Reviews.IsEmpty;
        }
    }

    [Theory]
    [InlineData("SSL_CERT_FILE=user-roots/ca.pem", true)]
    [InlineData("SSL_CERT_FILE=missing.pem SSL_CERT_DIR=missing:user-roots", true)]
    [InlineData("SSL_CERT_FILE=unrelated.pem", false)]
    public async Task A_kubeconfig_without_a_CA_trusts_the_roots_that_the_user_names(string variables, bool isTrusted)
    {
        await using var backend = await FakeBackend.StartAsync();
        var version = await GetVersionAsync(backend, variables, authority: "");
        Assert.Contains(isTrusted ? "v9.9.9" : "errors in the certificate chain", $"{version}");
    }

    [Fact]
    public async Task A_kubeconfig_with_a_CA_does_not_trust_the_roots()
    {
        await using var backend = await FakeBackend.StartAsync();
        var version = await GetVersionAsync(backend, "SSL_CERT_FILE=user-roots/ca.pem", FakeBackend.UnrelatedBundle);
        Assert.Contains("errors in the certificate chain", $"{version}");
    }

    [Fact]
    public async Task Without_variables_the_roots_are_those_of_the_distribution()
    {
        Assert.SkipWhen(TestImage.FindBinary("strace") is null, "strace is not installed");
        await using var backend = await FakeBackend.StartAsync();
        await WriteKubeConfigAsync(backend, authority: "");
        var version = await BinaryProcess.RunAsync("env", _scratch.DirectoryPath, null,
            ["-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR", "strace", .. Traced("version", "--kubeconfig", "config")]);
        Assert.Contains("errors in the certificate chain", $"{version}");
        var trace = await File.ReadAllTextAsync(_scratch["version.trace"]);
        Assert.Matches(@"""/(etc|usr|var)/[^""]+\.(crt|pem)"", O_RDONLY", trace);
    }

    [Theory]
    [InlineData("user-roots/ca.pem", true)]
    [InlineData("unrelated.pem", false)]
    public async Task S3_is_verified_against_the_roots(string file, bool isTrusted)
    {
        await using var backend = await FakeBackend.StartAsync();
        backend.Routes["/bucket/"] = http => http.Response.WriteAsync("<ListBucketResult></ListBucketResult>");
        backend.Routes["/bucket"] = backend.Routes["/bucket/"];
        var variables = Variables(
            $"SSL_CERT_FILE={file} AWS_ENDPOINT_URL={backend.Address} AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b");
        var list = await RunAsync(variables, "backup", "list", "s3://bucket");
        Assert.True(list.ExitCode == (isTrusted ? 0 : 1), $"{list}");
        Assert.Equal(!isTrusted, list.Error.Contains("errors in the certificate chain"));
    }

    [Fact]
    public async Task An_S3_endpoint_may_omit_its_intermediate_certificate()
    {
        using var endpoint = new IncompleteChainServer();
        await File.WriteAllTextAsync(_scratch["root.pem"], endpoint.RootPem);
        var served = Task.WhenAll(
            endpoint.ServeIntermediateAsync(), endpoint.ServeAsync("<ListBucketResult></ListBucketResult>"));

        // .NET keeps a downloaded certificate in HOME.
        var variables = Variables($"SSL_CERT_FILE=root.pem HOME={_scratch.DirectoryPath} NO_PROXY=127.0.0.1 "
            + $"AWS_ENDPOINT_URL={endpoint.Url} AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b");
        var list = await RunAsync(variables, "backup", "list", "s3://bucket");
        Assert.True(list.ExitCode == 0, $"{list}");
        await served.OrTimeoutAsync();
    }

    [Fact]
    public async Task Spans_reach_a_collector_whose_CA_is_among_the_roots()
    {
        await using var backend = await FakeBackend.StartAsync();
        var exported = new TaskCompletionSource();
        backend.Routes["/v1/traces"] = _ =>
        {
            exported.TrySetResult();
            return Task.CompletedTask;
        };
        var variables = Variables($"SSL_CERT_FILE=user-roots/ca.pem OTEL_EXPORTER_OTLP_ENDPOINT={backend.Address} "
            + "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf OTEL_BSP_SCHEDULE_DELAY=200");
        await using var server = BinaryProcess.Start(BinaryProcess.BinaryPath, _scratch.DirectoryPath, variables,
            ["server", "--name", "s", "--data", "s", "--listen", "127.0.0.1:0"]);
        await server.WaitForLineAsync("Ready: ");
        await ApplyAsync("{apiVersion: v1, kind: ConfigMap, metadata: {name: traced}}");
        await Eventually.UntilAsync(() => exported.Task.IsCompleted, () => server.Output);
    }

    [Theory]
    [InlineData("")]
    [InlineData("SSL_CERT_DIR= SSL_CERT_FILE=/rôots.pem")]
    [InlineData("SSL_CERT_DIR=/a:/b")]
    public async Task A_child_process_inherits_the_variables_unchanged(string variables)
    {
        Directory.CreateDirectory(_scratch["bin"]);
        await File.WriteAllTextAsync(_scratch["bin/dotnet"], $"#!/bin/sh\nenv >{_scratch["inherited"]}\nexit 1\n");
        var created = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-c",
            "unset SSL_CERT_FILE SSL_CERT_DIR; chmod +x bin/dotnet; "
                + $"HOME=$PWD PATH=$PWD/bin:$PATH {variables} \"$0\" plugin new sample",
            BinaryProcess.BinaryPath]);
        Assert.True(File.Exists(_scratch["inherited"]), $"{created}");
        var inherited = File.ReadLines(_scratch["inherited"]).Where(line => line.StartsWith("SSL_CERT_"));
        Assert.Equal(variables, string.Join(' ', inherited.Order()));
    }

    private static string PemOf(string bundle) => Encoding.ASCII.GetString(Convert.FromBase64String(bundle));

    private static Dictionary<string, string> Variables(string assignments) =>
        assignments.Split(' ').Select(one => one.Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[1]);

    private static string[] Traced(params string[] command) =>
    [
        "-f", "--seccomp-bpf", "-o", $"{command[0]}.trace", "-e", "trace=/^open", BinaryProcess.BinaryPath, .. command,
    ];

    private Task<Finished> RunAsync(Dictionary<string, string>? variables, params string[] arguments) =>
        BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _scratch.DirectoryPath, variables, arguments);

    private async Task ApplyAsync(string manifest)
    {
        await File.WriteAllTextAsync(_scratch["manifest.yaml"], manifest);
        var apply = await RunAsync(null, "apply", "-f", "manifest.yaml", "--kubeconfig", "s/kubeconfig");
        Assert.True(apply.ExitCode == 0, $"{apply}");
    }

    private async Task<Finished> GetVersionAsync(FakeBackend backend, string variables, string authority)
    {
        backend.Routes["/version"] = http => http.Response.WriteAsync("""{"gitVersion":"v9.9.9"}""");
        await WriteKubeConfigAsync(backend, authority);
        return await RunAsync(Variables(variables), "version", "--kubeconfig", "config");
    }

    private Task WriteKubeConfigAsync(FakeBackend backend, string authority) =>
        File.WriteAllTextAsync(_scratch["config"], $$"""
            current-context: a
            contexts: [{name: a, context: {cluster: a, user: a} }]
            clusters:
            - {name: a, cluster: {server: '{{backend.Address}}', certificate-authority-data: '{{authority}}'} }
            users: [{name: a, user: {token: a} }]
            """);
}
