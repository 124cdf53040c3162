using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string Orders = "databaseserver/orders-postgres";
    private const string DatabaseUids = "kubectl get pods -l controlplane.dev/database -o jsonpath={..metadata.uid}";

    [SlowFact(budgetSeconds: 600)]
    public async Task A_manifest_gives_any_workload_a_database_that_outlasts_its_object()
    {
        var (postgres, _) = await StartAsync(machineCount: 1);
        await SetUpBackupsAsync();
        await ApplyOrdersAsync(postgres, $"postgres:{postgres}", "memory: 400Mi, parameters: {max_connections: '40'}");
        await PrintsAsync("sleep 1; kubectl get databaseservers", $@"Ready +{postgres} +orders-postgres-0 +1/1 +\d");
        Assert.Equal("100MB\n40", await SqlAsync("show shared_buffers; show max_connections", "-a orders"));

        await DeployAsync("postgres: {server: orders-postgres}");
        var leaked = await RunAsync("controlplane app config get DATABASE_URL");
        await RunAsync("controlplane app db rotate postgres -a orders");
        var url = await RunAsync("controlplane app config get DATABASE_URL");
        Assert.Contains("orders-postgres stays",
            await RunAsync("controlplane app destroy -a orders --confirm orders", 1));
        await RunAsync($"kubectl delete {Orders}; kubectl wait --for delete pod/orders-postgres-0 --timeout 3m");
        await RunAsync($"kubectl apply -f ../orders.yaml; kubectl wait --for condition=Ready {Orders} --timeout 3m");
        var psql = $"kubectl exec deploy/writer -- /usr/lib/postgresql/{postgres}/bin/psql -Atc 'table t'";
        await PrintsAsync($"{psql} '{url}&connect_timeout=2'", "^42");
        Assert.Contains("password authentication failed", await RunAsync($"{psql} '{leaked}'", 2));

        await RunAsync($"kubectl patch {Orders} --type merge -p 'spec: {{clients: [{{app: shop}}]}}'");
        await PrintsAsync($"{psql} '{url}&connect_timeout=2'", "timeout expired");
        await RunAsync("kubectl exec deploy/shop-worker -- busybox nc -w 20 orders-postgres 5432 -e busybox true");
    }

    [SlowFact(budgetSeconds: 900)]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_of_a_manifest_take_new_passwords_and_lower_limits_and_survive_their_host()
    {
        await StartReplicasAsync(machineCount: 3);
        await ApplyOrdersAsync(17, "patroni:17", "replicas: 3");
        const string Url = "kubectl get secret orders-postgres-url -o jsonpath={.data.url} | base64 -d";
        var leaked = await RunAsync(Url);
        await RunAsync("controlplane app db rotate postgres -a orders");
        const string Client = "kubectl exec deploy/writer -- /usr/lib/postgresql/17/bin/psql -Atc 'table t'";
        await PrintsAsync($"{Client} \"$({Url})\"", "^42");
        Assert.Contains("password authentication failed", await RunAsync($"{Client} '{leaked}'", 2));

        await RunAsync($"kubectl patch {Orders} --type merge -p 'spec: {{parameters: {{max_connections: \"50\"}}}}'");
        await RunAsync($"kubectl wait --for condition=Ready {Orders} --timeout 230s");
        await PrintsAsync("sleep 1; kubectl get cm orders-postgres-sync -o jsonpath={..sync_standby}", "0,.*0");
        var node = await RunAsync($"{Primary} -o jsonpath={{..nodeName}}");
        _pool.CutPower(node);
        await PrintsAsync($"sleep 1; {Primary} -o jsonpath={{..nodeName}}", $@"^(?!{node})machine-\d\z");
        Assert.Equal("42\n50", await SqlAsync("table t; show max_connections", "-a orders"));
    }

    [SlowFact(budgetSeconds: 900)]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_of_0_5_are_adopted_and_every_killed_command_is_finished()
    {
        var old = Environment.GetEnvironmentVariable("RELEASE_BINARY_3dc7477c");
        Assert.SkipWhen(old is null, "run .ci/long replicas");
        await StartReplicasAsync(machineCount: 3);
        await SetUpBackupsAsync();
        WriteApp(Three);
        await RunAsync($"{old} deploy --kubeconfig ../owner.kubeconfig");
        await SqlAsync("create table t as select 1 n");
        await RunAsync($"{old} app db backup postgres");
        var pods = await RunAsync(DatabaseUids);
        await RunAsync($"controlplane deploy; {old} deploy");
        Assert.Equal(pods, await RunAsync(DatabaseUids));
        await SqlAsync("insert into t values (2)");

        await KillAsync("controlplane app db restore postgres", "3/3");
        await EveryMemberHasAsync("1");
        await KillAsync("controlplane app db rebuild postgres b", "3/3");
        await RunAsync($"kubectl delete {DatabasePod}");
        await SqlAsync("insert into t values (3)");
        WriteApp(Three.Replace("replicas: 3", "replicas: 1"));
        await KillAsync("controlplane deploy", "1/1");
        await SqlAsync("insert into t values (4)");
        WriteApp(Three);
        await KillAsync("controlplane deploy", "3/3");
        await EveryMemberHasAsync("1,3,4");
        await RunAsync($"{old} app db destroy postgres --confirm shop");
        await PrintsAsync("sleep 1; kubectl get databaseservers", "^No resources");

        async Task KillAsync(string command, string members)
        {
            await RunAsync($$"""
                {{command}} &
                until kubectl get databaseservers | grep -q Updating; do kill -0 $!; sleep 0.5; done; kill -KILL $!
                """);
            await PrintsAsync("sleep 3; kubectl get databaseservers", $"Ready .* {members}");
            Assert.Equal("", await RunAsync("kubectl get databaseservers -o jsonpath={..failure}"));
        }
    }

    [SlowFact(budgetSeconds: 900)]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_database_takes_a_minor_and_a_major_release_and_returns()
    {
        PatroniImage.AddTo(_pool.Registry);
        var (postgres, _) = await StartAsync(machineCount: 1);

        // This role lacks the kind, so the client runs the planner, as below version level 7.
        Write("../role.yaml", """
            apiVersion: rbac.authorization.k8s.io/v1
            kind: Role
            metadata: {name: deploy}
            rules:
            - {verbs: ['*'], resources: ['*'], apiGroups: ['', apps, batch, networking.k8s.io, coordination.k8s.io]}
            - {verbs: ['*'], resources: [imagetags, volumebackups], apiGroups: [controlplane.dev]}
            """);
        await RunAsync("""
            controlplane user add rita --role view -n staging -o ../rita.kubeconfig
            kubectl create -n staging -f ../role.yaml
            kubectl create -n staging rolebinding deploy --role deploy --user rita
            """, isAdmin: true);
        WriteApp($"postgres: {{version: {postgres}, extra: [cache], extensions: [pg_stat_statements]}}");
        await RunAsync(
            "export KUBECONFIG=../rita.kubeconfig; controlplane deploy; controlplane app db restart postgres");
        Assert.StartsWith("No resources", await RunAsync("kubectl get databaseservers"));
        await SqlAsync("create table t as select 1 n; select count(*) from pg_stat_statements");
        await RunAsync($"{Admin} -d app_cache -c 'create table c as select 7' -c 'alter system set work_mem = 7168'");

        var mirrors = $"docker.io=http://{_pool.RegistryAddress}";
        Assert.DoesNotContain("newer image", await RunAsync($"controlplane deploy --registries {mirrors}"));
        var fix = TestImage.Layer(TestImage.Text("fix", "fixed"));
        var layers = DatabaseImages.BuildPostgres().Image.Layers;
        _pool.Registry.Add($"library/postgres:{postgres}", TestImage.Of([], [.. layers, fix]));
        Assert.Contains("app db update postgres", await RunAsync($"controlplane deploy --registries {mirrors}"));
        await RunAsync($"CONTROLPLANE_REGISTRIES={mirrors} controlplane app db update postgres");
        Assert.Equal("fixed", await RunAsync("kubectl exec shop-postgres-0 -- cat /fix"));

        const string Upgrade = "controlplane app db upgrade postgres 17 --image";
        Assert.Contains("the image has", await RunAsync($"{Upgrade} postgres:{postgres}", 1));
        await SqlAsync("insert into t values (2)");
        var printed = await RunAsync($"{Upgrade} patroni:17");
        Assert.StartsWith("1,2\n7MB\n17", await SqlAsync($"{Numbers}; show work_mem; show server_version"));
        Assert.Equal("7", await RunAsync($"{Admin} -d app_cache -c 'table c'"));
        Assert.Contains("the data is of version 17", await RunAsync("controlplane deploy", 1));
        await ReturnAsync(printed);
        Assert.StartsWith($"1,2\n{postgres}", await SqlAsync($"{Numbers}; show server_version"));
        Assert.Contains("previous settings",
            await DeployAsync($"postgres: {{version: {postgres}, parameters: {{work_mem: much}}}}", 1));
    }

    // Returns once a Deployment has stored a row.
    private async Task ApplyOrdersAsync(int version, string image, string fields)
    {
        var manifest = Repository.Read("manifests/templates/databaseserver.yaml")
            .Replace("postgres:17", image).Replace("17", $"{version}");
        string[] lines = [$"image: {image}", .. fields.Split(", "), "clients:", "- app: shop"];
        Write("../orders.yaml", manifest.Replace("clients:", string.Join("\n  ", lines)));
        await RunAsync("kubectl apply -f ../orders.yaml");
        await PrintsAsync("sleep 2; kubectl get databaseservers", " Ready ");
        await PrintsAsync("sleep 1; kubectl logs deploy/writer --tail 2", "stored");
    }
}
