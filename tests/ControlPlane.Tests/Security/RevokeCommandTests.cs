using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Logging;
using ControlPlane.Harness;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Security;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Cli;

namespace ControlPlane.Tests.Security;

public sealed class RevokeCommandTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task Revoking_a_user_revokes_their_certificates_but_never_those_of_the_cluster()
    {
        await using var server = await StartAsync();
        foreach (var user in (string[])["ann", PkiDirectory.AdminName])
        {
            await AdminAsync("user", "add", user, "--role", "view", "-A", "-o", _scratch[$"{user}.token"]);
        }

        Assert.Equal(0, (await ListAsAnnAsync()).ExitCode);

        Assert.Equal("user ann revoked\n", (await AdminAsync("user", "revoke", "ann")).Output);

        await AdminAsync("user", "add", "ann", "--role", "view", "-A", "-o", _scratch["again.token"]);
        Assert.NotEqual(0, (await ListAsAnnAsync()).ExitCode);
        Assert.Contains("stay valid", (await AdminAsync("user", "revoke", PkiDirectory.AdminName)).Error);
        await AdminAsync("user", "list");
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_full_store_accepts_a_revocation()
    {
        await using var server = await StartAsync();
        await AdminAsync("user", "add", "ann", "--role", "view", "-A", "-o", _scratch["ann.token"]);
        Assert.Equal(0, (await ListAsAnnAsync()).ExitCode);
        await FillAsync(server.Client);

        // Together, these exceed the gap that no ConfigMap fits into.
        for (var serial = 1; serial <= 10; serial++) await AdminAsync("keys", "revoke", "--serial", $"{serial}");
        var revoked = await AdminAsync("keys", "revoke", "--user", "ann");

        // A request that takes over a second prints its progress.
        Assert.Equal("", revoked.Error.Replace("contacting the servers ...\n", ""));
        Assert.NotEqual(0, (await ListAsAnnAsync()).ExitCode);
    }

    private static async Task FillAsync(IResourceClient client)
    {
        for (var size = 1 << 18; size > 0;)
        {
            var map = TestPipeline.Parse("apiVersion: v1, kind: ConfigMap, metadata: {generateName: fill-}");
            map.ObjectOrNew("data")["a"] = new string('a', size);
            try
            {
                await client.CreateAsync(
                    ConfigMap.Resource, "kube-system", JsonBytes.Of(map), WriteQuery.Default, default);
            }
            catch (ApiException full) when (full.Status.Code == 507)
            {
                size /= 2;
            }
        }
    }

    private async Task<ServerHost> StartAsync()
    {
        var given = new Settings(ServerFlags.Table).With(ServerFlags.Name, "s1").With(ServerFlags.Data, _scratch["s1"])
            .With(ServerFlags.Listen, "127.0.0.1:0").With(ServerFlags.Quota, "1Mi");
        var server = await ServerHost.StartAsync(new(given), new ConsoleLog(TextWriter.Null), default);
        var identity = server.Identity;
        AdminKubeConfig.Write(_scratch["admin"], [server.Url], identity);
        var issued = identity.Keys.Active.Authority.IssueClient("ann", "team", DateTimeOffset.UtcNow);
        await File.WriteAllTextAsync(_scratch["ann"], KubeConfigWriter.ToYaml(
            "controlplane", "ann", [server.Url], identity.AuthorityPem, issued.CertificatePem, issued.KeyPem));
        return server;
    }

    private Task<Finished> ListAsAnnAsync() => CommandRunner.RunAsync(["get", "pods", "--kubeconfig", _scratch["ann"]]);

    private async Task<Finished> AdminAsync(params string[] arguments)
    {
        var finished = await CommandRunner.RunAsync([.. arguments, "--kubeconfig", _scratch["admin"]]);
        Assert.True(finished.ExitCode == 0, finished.Error);
        return finished;
    }
}
