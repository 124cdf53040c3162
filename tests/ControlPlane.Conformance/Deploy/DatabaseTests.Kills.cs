using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

// A command's only writes are its lock, its request and the releases of apps. It is killed after each of the last two.
public sealed partial class DatabaseTests
{
    private const string WriterAndShop = ", clients: [{podSelector: {matchLabels: {app: writer}}}, {app: shop}]";
    private const string RotateOrders = "controlplane app db rotate orders-postgres";
    private const string IsAccepted = $"[ $(kubectl get {Orders} -o jsonpath={{.status.requestToken}}) != $token ]";
    private const string WorkerGeneration = "kubectl get deploy shop-worker -o jsonpath={.metadata.generation}";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_killed_rotation_and_a_killed_upgrade_end_with_all_clients_writing()
    {
        PatroniImage.AddTo(_pool.Registry);
        var (postgres, _) = await StartAsync(machineCount: 1);
        await StartWriterAsync(postgres, $"postgres:{postgres}", WriterAndShop);
        await DeployReaderAsync();

        await KillAgainstManifestAsync(RotateOrders, IsAccepted);
        await AllClientsWriteAsync();

        var generation = await RunAsync(WorkerGeneration);
        await KillAgainstManifestAsync(RotateOrders, $"[ $({WorkerGeneration}) != {generation} ]");
        await AllClientsWriteAsync();

        await KillAgainstManifestAsync("controlplane app db upgrade orders-postgres 17 --image patroni:17", IsAccepted);
        await AllClientsWriteAsync();
        Assert.StartsWith("17", await SqlAsync("show server_version", "-a orders"));

        await KillAgainstManifestAsync("controlplane app db undo orders-postgres upgrade", IsAccepted);
        await AllClientsWriteAsync();
        Assert.StartsWith($"{postgres}", await SqlAsync("show server_version", "-a orders"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_reload_a_parameter_and_finish_a_killed_rotation()
    {
        await StartReplicasAsync(machineCount: 3);
        const string Fields = $"{WriterAndShop}, replicas: 3";
        await StartWriterAsync(17, "patroni:17", Fields);
        await DeployReaderAsync();

        const string Settings = $$"""
            for pod in $(kubectl get pods -l controlplane.dev/database -o name); do
              kubectl exec $pod -- {{Psql}} -c "select pg_postmaster_start_time(), current_setting('work_mem')"
            done
            """;
        var before = await RunAsync(Settings);
        Write("../orders.yaml", ServerOf(17, $"{Fields}, image: 'patroni:17', parameters: {{work_mem: 9MB}}"));
        await RunAsync($"kubectl apply -f ../orders.yaml; {WaitForOrders}");
        Assert.Equal(before.Replace("|4MB", "|9MB"), await RunAsync(Settings));

        await KillAgainstManifestAsync(RotateOrders, IsAccepted);
        await AllClientsWriteAsync();
    }

    // Restores the manifest every second until the request has ended.
    private async Task KillAgainstManifestAsync(string command, string condition)
    {
        await RunAsync($$"""
            token=$(kubectl get {{Orders}} -o jsonpath={.status.requestToken})
            while sleep 1; do kubectl replace -f ../orders.yaml || true; done >/dev/null 2>&1 &
            trap "kill $!; cat ../printed" EXIT
            {{command}} >../printed 2>&1 &
            until {{condition}}; do kill -0 $!; sleep 0.2; done
            kill -KILL $!; ! wait $!
            kubectl wait --for jsonpath={.status.lastOperation.request.token}=$token {{Orders}} {{TestTimeout.Flag}}
            """);
        Assert.Equal("", await RunAsync($"kubectl get {Orders} -o jsonpath={{.status.lastOperation.failure}}"));
    }

    private async Task AllClientsWriteAsync()
    {
        await WritesAgainAsync();

        // Only a finished release has stored the new URL.
        await PrintsAsync("""
            sleep 1; password=$(kubectl get secret orders-postgres -o jsonpath={.data.password} | base64 -d)
            controlplane app config get DATABASE_URL | grep -cF "$password"
            """, @"^1\z");
        await PrintsAsync("kubectl exec deploy/shop-worker -- busybox sh -c "
            + $"'{HostPsql} \"$DATABASE_URL\" -c \"insert into t values (2)\"'", "^INSERT");
    }
}
