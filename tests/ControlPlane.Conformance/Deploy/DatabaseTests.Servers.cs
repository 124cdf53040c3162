using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string Orders = "databaseserver/orders-postgres";
    private const string Shop = "databaseserver/shop-postgres";
    private const string RestoreCommand = "controlplane app db restore postgres";

    [SlowFact]
    public async Task A_manifest_gives_any_workload_a_database_that_outlasts_its_object()
    {
        var (postgres, _) = await StartAsync(machineCount: 1);
        await SetUpBackupsAsync();
        await ApplyOrdersAsync(postgres, $"postgres:{postgres}", "memory: 400Mi, extensions: [pg_stat_statements], "
            + $"parameters: {{max_connections: '40',{RecordEverything.Replace(", ", ",")}}}");
        await PrintsAsync("sleep 1; kubectl get databaseservers", $@"Ready +{postgres} +orders-postgres-0 +1/1 +\d");
        Assert.Equal("100MB\n40", await SqlAsync("show shared_buffers; show max_connections", "-a orders"));

        await DeployAsync("postgres: {server: orders-postgres}");
        var leaked = await RunAsync("controlplane app config get DATABASE_URL");
        await NothingHasRecordedThePasswordAsync("-a orders", "pod/orders-postgres-0");
        await RunAsync("controlplane app db rotate postgres -a orders");
        await NothingHasRecordedThePasswordAsync("-a orders", "pod/orders-postgres-0");
        var url = await RunAsync("controlplane app config get DATABASE_URL");
        Assert.Contains("orders-postgres stays",
            await RunAsync("controlplane app destroy -a orders --confirm orders", 1));
        await RunAsync($"kubectl delete {Orders}; kubectl wait --for delete pod/orders-postgres-0 {TestTimeout.Flag}");
        await RunAsync(
            $"kubectl apply -f ../orders.yaml; kubectl wait --for condition=Ready {Orders} {TestTimeout.Flag}");
        var psql = $"kubectl exec deploy/writer -- /usr/lib/postgresql/{postgres}/bin/psql -Atc 'table t'";
        await PrintsAsync($"{psql} '{url}&connect_timeout=2'", "^42");
        Assert.Contains("password authentication failed", await RunAsync($"{psql} '{leaked}'", 2));

        await RunAsync($"kubectl patch {Orders} --type merge -p 'spec: {{clients: [{{app: shop}}]}}'");
        await PrintsAsync($"{psql} '{url}&connect_timeout=2'", "timeout expired");
        await RunAsync("kubectl exec deploy/shop-worker -- busybox nc -w 20 orders-postgres 5432 -e busybox true");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_of_a_manifest_serve_only_their_clients_take_changes_and_survive_their_host()
    {
        await StartReplicasAsync(machineCount: 3);
        await SetUpBackupsAsync();
        await RunAsync("kubectl label node machine-2 controlplane.dev/ingress=true", isAdmin: true);
        Write("../orders.yaml", OrdersSite);
        await RunAsync(
            $"kubectl apply -f ../orders.yaml; kubectl wait --for condition=Ready {Orders} {TestTimeout.Flag}");
        Assert.Equal("42", await PutAsync(42, machine: 1));
        await OnlyAListedChartReadsAsync("42");
        var read = await DeployReaderAsync();
        Assert.StartsWith("42", await RunAsync(read));
        await AnotherTeamCannotRestoreAsync();

        var leaked = await RunAsync("controlplane app config get DATABASE_URL");
        await RunAsync("controlplane app db rotate postgres -a orders; kubectl rollout restart deploy/web");
        Assert.StartsWith("42", await RunAsync(read));
        Assert.Contains("password authentication failed", await RunAsync(read.Replace("$DATABASE_URL", leaked), 2));

        await RunAsync($"kubectl patch {Orders} --type merge -p 'spec: {{parameters: {{max_connections: \"50\"}}}}'");
        await RunAsync($"kubectl wait --for condition=Ready {Orders} {TestTimeout.Flag}");
        await RunAsync("kubectl rollout status deploy/web");
        await PrintsAsync("sleep 1; kubectl get cm orders-postgres-sync -o jsonpath={..sync_standby}", "0,.*0");
        var node = await RunAsync($"{Primary} -o jsonpath={{..nodeName}}");
        _pool.CutPower(node);
        Assert.Equal("42,43", await PutAsync(43, machine: node == "machine-1" ? 2 : 1));
        Assert.Equal("50", await SqlAsync("show max_connections", "-a orders"));
    }

    [SlowFact]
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
        await SqlAsync("insert into t values (2)");
        await AdoptUnderTrafficAsync("controlplane deploy");

        const string IsStopping = $"kubectl wait --for jsonpath={{.metadata.deletionTimestamp}} {DatabasePod}";
        await InterruptAsync(RestoreCommand, "KILL", $"{IsStopping} {TestTimeout.Flag}");
        await EveryMemberHasAsync("1");

        // The first change scales it to 0, for too short a time to poll for.
        const string Generation = "kubectl get sts shop-postgres-b -o jsonpath={.metadata.generation}";
        var generation = await RunAsync(Generation);
        var volume = await RunAsync(VolumeOfB);
        await InterruptAsync("controlplane app db rebuild postgres b", "KILL", $"[ $({Generation}) != {generation} ]");
        Assert.NotEqual(volume, await RunAsync(VolumeOfB));

        await RunAsync($"kubectl delete {DatabasePod}");
        await PrintsAsync($"sleep 1; {Primary} -o name", @"^pod/shop-postgres-[bc]-0\z");
        await SqlAsync("insert into t values (3)");

        WriteApp(One);
        await InterruptAsync("controlplane deploy", "INT", "! kubectl get sts shop-postgres-c >/dev/null", members: 1);
        await SqlAsync("insert into t values (4)");
        WriteApp(Three);
        await InterruptAsync("controlplane deploy", "KILL", "grep -q restarting ../printed");
        await EveryMemberHasAsync("1,3,4");
        await RunAsync("controlplane app db destroy postgres --confirm shop");
        await PrintsAsync("sleep 1; kubectl get databaseservers", "^No resources");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_database_takes_a_minor_and_a_major_release_returns_and_outlasts_its_app_for_other_clients()
    {
        PatroniImage.AddTo(_pool.Registry);
        var (postgres, _) = await StartAsync(machineCount: 1);
        WriteApp($"postgres: {{version: {postgres}, extra: [cache], extensions: [pg_stat_statements, citext, tasks]}}");
        await RunAsync("controlplane deploy");

        // As a client of 0.5 leaves it.
        await RunAsync($"kubectl delete {Shop} --cascade orphan; controlplane app db restart postgres");
        await SqlAsync("create table t as select 1 n, $$Ann$$::citext who; select count(*) from pg_stat_statements");
        await RunAsync($"{Admin} -d app_cache -c 'create table c as select 7' -c 'alter system set work_mem = 7168'");

        Assert.DoesNotContain("newer image", await RunAsync($"controlplane deploy --registries {Mirrors}"));
        PublishMinorRelease(postgres);
        Assert.Contains("app db update postgres", await RunAsync($"controlplane deploy --registries {Mirrors}"));
        await UpdateToMinorReleaseAsync();

        // The upgrade must not run the app's code as a superuser.
        await SqlAsync("""
            create function is_app() returns bool language plpgsql as $f$ begin
              if current_user <> $$app$$ or session_user <> $$app$$ then raise $$runs as %$$, session_user; end if;
              return true;
            end $f$;
            alter table t add check (is_app())
            """);
        const string Upgrade = "controlplane app db upgrade postgres 17 --image";
        Assert.Contains("the image has", await RunAsync($"{Upgrade} postgres:{postgres}", 1));

        // No dump has a table that belongs to an extension.
        await SqlAsync($"{Traps}; insert into tasks.task values ($$nightly$$); create table lost as select 1");
        await RunAsync($"{Admin} -c 'alter extension citext add table public.lost' -c '{LowOid}'");
        Assert.Contains("public.lost of the database app has 1 rows", await RunAsync($"{Upgrade} patroni:17", 1));
        await RunAsync($"{Admin} -c 'alter extension citext drop table public.lost'");

        // The upgrade's session lacks the setting, so it would leave the view empty.
        await SqlAsync("""
            create table notes as select $$a$$ tenant;
            alter table notes enable row level security, force row level security;
            create policy own on notes using (tenant = current_setting($$app.tenant$$, true));
            set app.tenant = a;
            create view own_notes as table notes; create materialized view report as table own_notes
            """);
        Assert.Contains("view public.report of the database app reads", await RunAsync($"{Upgrade} patroni:17", 1));
        Assert.Contains("view public.report", await RunAsync("controlplane app db export postgres ../views.dump", 1));
        await SqlAsync("refresh materialized view report with no data; insert into t values (2)");
        var printed = await RunAsync($"{Upgrade} patroni:17");
        Assert.Equal("nightly\n1", await SqlAsync("table tasks.task; table lost"));
        Assert.StartsWith("1,2\n7MB\n17", await SqlAsync($"{Numbers}; show work_mem; show server_version"));
        Assert.Equal("1\nt",
            await SqlAsync("select n from t where who = $$ann$$; select count(*) > 0 from pg_stat_statements"));
        Assert.Equal("7", await RunAsync($"{Admin} -d app_cache -c 'table c'"));
        Assert.Contains("the data is of version 17", await RunAsync("controlplane deploy", 1));
        await ReturnAsync(printed);
        Assert.StartsWith($"1,2\n{postgres}", await SqlAsync($"{Numbers}; show server_version"));
        Assert.Contains("warning: this leaves out the commits since the backup",
            await RunAsync($"controlplane volume restore shop.postgres-{postgres} --replace --backup absent", 1));
        await RotateWithKubectlAsync();
        Assert.Contains("previous settings",
            await DeployAsync($"postgres: {{version: {postgres}, parameters: {{work_mem: much}}}}", 1));
        await NoDestroyOfAnAppDeletesASharedDatabaseAsync(postgres);
    }

    // Her role lacks DatabaseServers, so a client of 0.6 runs the planner.
    private async Task AddRitaAsync()
    {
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
    }

    private async Task RotateWithKubectlAsync()
    {
        const string Warning = "has a password that was replaced";
        await RunAsync($$$"""
            token=$(kubectl get {{{Shop}}} -o jsonpath={.status.requestToken})
            kubectl patch {{{Shop}}} --type merge -p "spec: {request: {token: $token, action: Rotate}}"
            kubectl wait --for jsonpath={.status.lastOperation.request.token}=$token {{{Shop}}} {{{TestTimeout.Flag}}}
            """);
        await PrintsAsync("sleep 1; kubectl get events", "Released v\\d+: Rotate the password");
        Assert.DoesNotContain(Warning, await RunAsync("controlplane app status"));
    }

    private async Task NoDestroyOfAnAppDeletesASharedDatabaseAsync(int postgres)
    {
        const string Parts = "kubectl get sts,pvc,secrets,services,netpol,cm -l controlplane.dev/database "
            + "-o jsonpath={..metadata.uid}{..deletionTimestamp}";
        await RunAsync($"kubectl patch {Shop} --type merge -p 'spec: {{clients: [{{app: other}}]}}'");
        await ApplyOrdersAsync(postgres, $"postgres:{postgres}", "size: 1Gi");
        var parts = await RunAsync(Parts);
        Assert.Contains("shop-postgres stays, because", await RunAsync("controlplane app destroy --confirm shop"));
        Assert.Equal(parts, await RunAsync(Parts));
        Assert.Equal("42", await SqlAsync("table t", "-a orders"));
        Assert.Equal("1,2", await SqlAsync(Numbers));
    }

    // Returns the output of the deploy. The client reconnects for each row, and exits at its first error.
    private async Task<string> AdoptUnderTrafficAsync(string deploy)
    {
        const string Starts = $$"""
            for pod in $(kubectl get pods -l controlplane.dev/database -o name); do
              kubectl exec $pod -- {{Psql}} -c 'select pg_postmaster_start_time()'
            done
            """;
        Assert.StartsWith("No resources", await RunAsync("kubectl get databaseservers"));
        var starts = await RunAsync(Starts);
        await SqlAsync("create table traffic (n serial)");
        Write("../acknowledged", "");
        Write("../write.sql", "insert into traffic default values returning n;\n\\connect\n");
        var traffic = RunAsync($"""
            url=$(controlplane app config get DATABASE_URL)
            while cat ../write.sql 2>/dev/null; do sleep 0.3; done | kubectl exec -i {DatabasePod} -- \
              /usr/lib/postgresql/17/bin/psql "$url" -qAt -v ON_ERROR_STOP=1 >>../acknowledged
            """);
        await await Task.WhenAny(traffic, WaitForWritesAsync());
        var printed = await RunAsync(deploy);
        await RunAsync($"kubectl wait --for condition=Ready {Shop} {TestTimeout.Flag}");
        await await Task.WhenAny(traffic, WaitForWritesAsync());
        File.Delete(_pool.Scratch["write.sql"]);
        await traffic;

        Assert.Equal(Acknowledged()[^1], await SqlAsync("select count(*) from traffic"));
        Assert.Equal(starts, await RunAsync(Starts));
        Assert.Equal("DatabaseServer",
            await RunAsync("kubectl get sts shop-postgres -o jsonpath={.metadata.ownerReferences..kind}"));
        return printed;
    }

    // Signals a command once the condition holds, and returns when the database commits again through the app's URL.
    private async Task InterruptAsync(string command, string signal, string condition, int members = 3)
    {
        Write("../printed", "");

        // A background job would otherwise ignore SIGINT.
        await RunAsync($"""
            trap 'cat ../printed' EXIT
            env --default-signal=INT {command} >../printed 2>&1 &
            until {condition}; do kill -0 $!; sleep 0.5; done
            kill -{signal} $!; ! wait $!
            """);
        await PrintsAsync("sleep 3; kubectl get databaseservers", $"Blocked|Ready .* {members}/{members}");
        Assert.Equal("", await RunAsync("kubectl get databaseservers -o jsonpath={..failure}{..repairFailure}"));
        var url = await RunAsync("controlplane app config get DATABASE_URL");
        await PrintsAsync($"kubectl exec {DatabasePod} -- /usr/lib/postgresql/17/bin/psql "
            + $"'{url}&connect_timeout=5' -qc 'update t set n = n' && echo committed", "^committed");
        await PrintsAsync("controlplane app status", "postgres +ready");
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
