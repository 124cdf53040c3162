using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;

namespace ControlPlane.Tests.ApiServer.Security;

public sealed class SigningRequestTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Requests = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    private const string Rbac = "/apis/rbac.authorization.k8s.io/v1";
    private const string Approved = """{"status":{"conditions":[{"type":"Approved","status":"True"}]}}""";

    private static readonly CertificateAuthority Authority =
        CertificateAuthority.Create(TimeProvider.System.GetUtcNow());
    private static readonly ClientCertificateSigner Signer = new(Authority, TimeProvider.System);

    [Fact]
    public void A_certificate_takes_only_key_user_and_groups_from_its_request()
    {
        using var certificate = X509Certificate2.CreateFromPem(
            Signer.Sign(RequestFor("ann", "dev", "ops"), ["client auth"], TimeSpan.FromHours(2)));
        var subject = CertificateSubject.Of(certificate.SubjectName);
        Assert.Equal(["ann", "dev", "ops"], subject.Groups.Add(subject.User).Order());
        Assert.Equal(TimeSpan.FromMinutes(125), certificate.NotAfter - certificate.NotBefore);
        var usages = certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>().Single().EnhancedKeyUsages;
        Assert.Equal("1.3.6.1.5.5.7.3.2", Assert.Single(usages.Cast<Oid>()).Value);
        Assert.False(certificate.Extensions.OfType<X509BasicConstraintsExtension>().Single().CertificateAuthority);
        Assert.Empty(certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>());
    }

    [Theory]
    [InlineData("ann", "system:masters", "client auth")]
    [InlineData("ann", "system:masters\0", "client auth")]
    [InlineData("ann", "system:nodes", "client auth")]
    [InlineData("ann", "system:bootstrappers", "client auth")]
    [InlineData("system:node:n1", "dev", "client auth")]
    [InlineData("system:apiserver", "dev", "client auth")]
    [InlineData("ann", "dev", "client auth,server auth")]
    [InlineData("ann", "dev", "digital signature")]
    public void The_signer_rejects_built_in_identities_and_other_usages(string user, string group, string usages) =>
        Assert.Throws<FormatException>(() => Signer.Sign(RequestFor(user, "first", group), usages.Split(','), null));

    [Fact]
    public async Task The_server_records_the_requester_and_only_approval_changes_the_decision()
    {
        var (code, created) = await CreateAsync("one", RequestFor("ann"));
        Assert.Equal((201, "admin"), (code, created.Text("spec", "username")));
        Assert.Equal(0, (await PatchAsync(server.Admin, "one", Approved)).Response.Count("status", "conditions"));
        Assert.Equal(0, (await PatchAsync(server.Admin, "one/status", Approved))
            .Response.Count("status", "conditions"));
        Assert.Equal("admin", (await PatchAsync(server.Admin, "one", """{"spec":{"username":"x"}}"""))
            .Response.Text("spec", "username"));

        var approved = (await PatchAsync(server.Admin, "one/approval", Approved)).Response;
        Assert.NotEmpty(Assert.Single(approved.Items("status", "conditions")).Text("lastTransitionTime"));
        var denied = Approved.Replace("Approved", "Denied");
        Assert.Equal(422, (await PatchAsync(server.Admin, "one/approval", denied)).Code);
        Assert.Equal(422, (await PatchAsync(server.Admin, "one/status", """{"status":{"certificate":"eA=="}}""")).Code);
        Assert.Equal(422, (await CreateAsync("broken", "no PEM")).Code);
        Assert.Equal(403, (await CreateAsync("root", RequestFor("ann", "system:masters"))).Code);
    }

    [Fact]
    public async Task Approving_and_signing_need_the_permission_for_the_signer()
    {
        using var joe = server.Client(ServerFixture.NobodyToken);
        var signed = $$"""{"status":{"certificate":"{{Base64(Authority.CertificatePem)}}"} }""";
        await CreateAsync("two", RequestFor("ann"));
        await GrantAsync("patch", "certificatesigningrequests/approval", "two");
        await GrantAsync("patch", "certificatesigningrequests/status", "two");
        await GrantAsync("approve", "signers", "example.com/*");
        Assert.Contains("not permitted to approve", (await PatchAsync(joe, "two/approval", Approved))
            .Response.Text("message"));

        await GrantAsync("approve", "signers", "kubernetes.io/*");
        Assert.Equal(200, (await PatchAsync(joe, "two/approval", Approved)).Code);
        Assert.Contains("not permitted to sign", (await PatchAsync(joe, "two/status", signed))
            .Response.Text("message"));
        await GrantAsync("sign", "signers", ClientCertificateSigner.Name);
        Assert.Equal(200, (await PatchAsync(joe, "two/status", signed)).Code);
    }

    // Asks to be a CA and a server, which the signer must ignore.
    private static string RequestFor(string user, params string[] groups)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(
            new CertificateSubject(user, [.. groups]).ToName(), key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1")], false));
        return request.CreateSigningRequestPem();
    }

    private static string Base64(string pem) => Convert.ToBase64String(Encoding.UTF8.GetBytes(pem));

    private static Task<(int Code, JsonNode? Response)> PatchAsync(HttpClient client, string path, string patch) =>
        ServerFixture.SendAsync(client, "PATCH", $"{Requests}/{path}", patch, "application/merge-patch+json");

    private Task<(int Code, JsonNode? Response)> CreateAsync(string name, string pem) =>
        server.SendAsync("POST", Requests, $$"""
            {"metadata":{"name":"{{name}}"},"spec":{"request":"{{Base64(pem)}}","usages":["client auth"],
            "signerName":"{{ClientCertificateSigner.Name}}","username":"forged"} }
            """);

    private async Task GrantAsync(string verb, string resource, string name)
    {
        var role = (await server.SendAsync("POST", $"{Rbac}/clusterroles", $$"""
            {"metadata":{"generateName":"r-"},"rules":[{"apiGroups":["certificates.k8s.io"],"verbs":["{{verb}}"],
            "resources":["{{resource}}"],"resourceNames":["{{name}}"]}]}
            """)).Response.Text("metadata", "name");
        Assert.Equal(201, (await server.SendAsync("POST", $"{Rbac}/clusterrolebindings", $$"""
            {"metadata":{"name":"{{role}}"},"roleRef":{"kind":"ClusterRole","name":"{{role}}"},
            "subjects":[{"kind":"User","name":"joe"}]}
            """)).Code);
    }
}
