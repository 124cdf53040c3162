using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Client.Configuration;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Security;

/// <summary>ServiceAccount tokens, signed certificates and users, with the real binary and kubectl.</summary>
public sealed class IdentityTests(DevServer server) : IClassFixture<DevServer>
{
    private const string WhoAmI = "auth whoami -o jsonpath={.status.userInfo.username}";

    [SlowFact]
    public async Task A_host_process_gets_a_token_that_ends_with_its_pod()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can mount for a host process");
        await RunAsync("create serviceaccount worker");
        await ApplyAsync("""
            apiVersion: v1
            kind: Pod
            metadata: {name: reader, annotations: {controlplane.dev/runtime: process}}
            spec:
              serviceAccountName: worker
              restartPolicy: Never
              securityContext: {runAsUser: 101}
              containers:
              - name: c
                image: none
                workingDir: /
                command: [sh, -ec]
                args:
                - cd /var/run/secrets/kubernetes.io/serviceaccount;
                  echo $(cat namespace) $(stat -Lc %a:%u token) $(grep -c BEGIN ca.crt) $(cat token) done
            """);
        var words = (await Eventually.BecomesAsync(
            async () => (await (await KubectlAsync()).RunAsync("logs", "reader")).Output,
            log => log.Contains("done"))).Split(' ');
        Assert.Equal(["default", "600:101", "1"], words[..3]);
        Assert.Equal("system:serviceaccount:default:worker", await RunAsync($"{WhoAmI} --token {words[3]}"));
        await RunAsync("delete pod reader");
        Assert.Contains("logged in", await RejectedAsync($"{WhoAmI} --token {words[3]}"));
    }

    [SlowFact]
    public async Task A_token_Secret_is_filled_and_is_deleted_with_its_account()
    {
        await ApplyAsync("""
            apiVersion: v1
            kind: Secret
            metadata: {name: ci, annotations: {kubernetes.io/service-account.name: ci}}
            type: kubernetes.io/service-account-token
            """);
        await RunAsync("create serviceaccount ci");
        var token = await DecodedAsync("get secret ci -o jsonpath={.data.token}");
        Assert.Equal("system:serviceaccount:default:ci", await RunAsync($"{WhoAmI} --token {token}"));
        var bound = await RunAsync("create token ci --bound-object-kind Secret --bound-object-name ci "
            + $"--bound-object-uid {await RunAsync("get secret ci -o jsonpath={.metadata.uid}")}");
        Assert.Equal("system:serviceaccount:default:ci", await RunAsync($"{WhoAmI} --token {bound.Trim()}"));
        Assert.Contains("does not match", await RejectedAsync(
            "create token ci --bound-object-kind Secret --bound-object-name ci --bound-object-uid other"));

        await RunAsync("delete serviceaccount ci");
        Assert.Contains("logged in", await RejectedAsync($"{WhoAmI} --token {token}"));
        await Eventually.BecomesAsync(() => RunAsync("get secret ci --ignore-not-found"), found => found.Length == 0);
    }

    [SlowFact]
    public async Task An_approved_request_is_signed_unless_it_is_for_a_node()
    {
        using var key = RSA.Create(2048);
        foreach (var (name, subject) in new[] { ("ann", "CN=ann, O=dev"), ("node", "CN=n, O=system:nodes") })
        {
            var pem = new CertificateRequest(subject, key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
                .CreateSigningRequestPem();
            await ApplyAsync($$"""
                apiVersion: certificates.k8s.io/v1
                kind: CertificateSigningRequest
                metadata: {name: {{name}} }
                spec:
                  request: {{Convert.ToBase64String(Encoding.UTF8.GetBytes(pem))}}
                  signerName: kubernetes.io/kube-apiserver-client
                  usages: [client auth]
                """);
        }

        await RunAsync("certificate approve ann node");
        var certificate = await DecodedAsync("get csr ann -o jsonpath={.status.certificate}");
        await Eventually.BecomesAsync(() => RunAsync("get csr node"), row => row.Contains("Approved,Failed"));
        KubeConfigWriter.Write(server.Scratch["ann"], KubeConfigWriter.ToYaml("c", "ann", [new(server.Url)],
            await File.ReadAllTextAsync(server.Scratch["data/pki/ca.crt"]), certificate, key.ExportRSAPrivateKeyPem()));
        Assert.Equal("ann", await RunAsync($"{WhoAmI} --kubeconfig {server.Scratch["ann"]}"));
        Assert.Contains("Forbidden", await RejectedAsync($"get pods --kubeconfig {server.Scratch["ann"]}"));
    }

    [SlowFact]
    public async Task Revoking_a_user_ends_a_watch_on_another_server_and_outlasts_adding_the_name_again()
    {
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 2);
        var admin = await Kubectl.FindAsync(Kubectl.Newest, group.KubeConfig(0), scratch);
        var alice = await Kubectl.FindAsync(Kubectl.Newest, scratch["alice.kubeconfig"], scratch);
        async Task<string> UserAsync(string arguments)
        {
            var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
                ["user", .. arguments.Split(' '), "--kubeconfig", group.KubeConfig(0)]);
            Assert.True(result.ExitCode == 0, result.ToString());
            return result.Output;
        }

        await admin.OkAsync("create", "namespace", "shop");
        Assert.Contains("level baseline", await UserAsync("add alice --role edit --namespace shop"));
        Assert.Contains("enforce=baseline", await admin.OkAsync("get", "namespace", "shop", "--show-labels"));
        Assert.Matches("alice .*edit in shop", await UserAsync("list"));
        string[] other = ["--server", group.Url(1)];
        Assert.Contains("Forbidden", await alice.RejectedAsync("", ["get", "pods", "-n", "default", .. other]));
        await using var watch = alice.Start(["get", "--raw", "/api/v1/namespaces/shop/configmaps?watch=1", .. other]);
        await watch.WaitForLineAsync("kube-root-ca.crt");

        await UserAsync("revoke alice");
        Assert.Contains("logged in", await alice.RejectedAsync("", ["get", "pods", .. other]));
        await watch.WaitForExitAsync();
        Assert.Empty(await admin.OkAsync("get", "rolebindings", "-n", "shop", "-o", "name"));

        await UserAsync("add alice --role view --namespace shop --output second");
        await alice.OkAsync(["get", "pods", "--kubeconfig", scratch["second"], .. other]);
        Assert.Contains("logged in", await alice.RejectedAsync("", "get", "pods"));
    }

    private Task<Kubectl> KubectlAsync() => Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);

    private async Task<string> RunAsync(string arguments) => await (await KubectlAsync()).OkAsync(arguments.Split(' '));

    private async Task<string> RejectedAsync(string arguments) =>
        await (await KubectlAsync()).RejectedAsync("", arguments.Split(' '));

    private async Task ApplyAsync(string manifest) =>
        await (await KubectlAsync()).OkWithInputAsync(manifest, "create", "-f", "-");

    private async Task<string> DecodedAsync(string arguments) => Encoding.UTF8.GetString(Convert.FromBase64String(
        await Eventually.BecomesAsync(() => RunAsync(arguments), value => value.Length > 0)));
}
