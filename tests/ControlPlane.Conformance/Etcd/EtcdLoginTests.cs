using ControlPlane.Harness;

namespace ControlPlane.Conformance.Etcd;

public sealed class EtcdLoginTests
{
    [SlowFact]
    public async Task A_server_logs_in_with_a_role_for_its_prefix_and_again_when_its_token_is_invalid()
    {
        Assert.SkipWhen(EtcdServer.Binary is null, "etcd is not on the PATH");
        using var scratch = new Scratch();
        await using var etcd = await EtcdServer.StartAsync(scratch["etcd"]);
        await ShellAsync(@"
            etcdctl user add root:root; etcdctl user add cp:s3cret; etcdctl role add cp
            etcdctl role grant-permission cp --prefix readwrite /controlplane/
            etcdctl user grant-role cp cp; etcdctl auth enable
            printf 's3cret\r\n' > right; echo other > wrong");
        string[] command =
            ["server", "--name", "s", "--data", "s", "--listen", "127.0.0.1:0", "--etcd-servers", etcd.Url];
        string[] login = [.. command, "--etcd-user", "cp", "--etcd-password-file"];
        foreach (var rejected in (string[][])[command, [.. login, "wrong"]])
        {
            await using var waiting = BinaryProcess.Start(scratch.DirectoryPath, rejected);
            await waiting.WaitForLineAsync("check --etcd-user and --etcd-password-file");
        }

        await using var server = BinaryProcess.Start(scratch.DirectoryPath, [.. login, "right"]);
        await server.WaitForLineAsync("Ready: ");
        await WriteAsync("first");

        // Setting a password revokes the user's tokens.
        await ShellAsync("echo 's3cret' | etcdctl --user root:root user passwd cp --interactive=false");
        await WriteAsync("second");
        await etcd.KillAsync();
        await etcd.StartAsync();
        await server.WaitForLineAsync("resumed watching etcd");
        await WriteAsync("third");

        Task WriteAsync(string name) => ShellAsync($"echo '{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}"
            + $"}} }}' | '{BinaryProcess.BinaryPath}' apply -f - --kubeconfig s/kubeconfig");

        async Task ShellAsync(string script)
        {
            var result = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath,
                new Dictionary<string, string> { ["ETCDCTL_ENDPOINTS"] = etcd.Url }, ["-ec", script]);
            Assert.True(result.ExitCode == 0, $"{script}: {result}");
        }
    }
}
