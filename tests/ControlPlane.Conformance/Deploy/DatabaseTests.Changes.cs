using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string WriterLog = "kubectl logs deploy/writer";
    private const string Writers = ", clients: [{podSelector: {matchLabels: {app: writer}}}]";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_mistake_in_a_manifest_is_named_and_fails_no_write()
    {
        var (postgres, _) = await StartAsync(machineCount: 1);
        await StartWriterAsync(postgres, $"postgres:{postgres}");
        var before = (await RunAsync($"{WriterLog} | wc -l")).Trim();
        (string Field, string Cause)[] mistakes =
        [
            ("memory: 320Gi", "exceeded quota"),
            ("parameters: {work_mem: 16Mi}", "invalid value for parameter \"work_mem\""),
            ("parameters: {shared_preload_libraries: absent}", "could not access file \"absent\""),
            ("extensions: [absent]", "lacks the extension absent"),
            ("replicas: 3", "need an image with Patroni"),
            ("image: 'postgres:absent'", "cannot be pulled"),
        ];
        foreach (var (field, cause) in mistakes) await RejectsAsync(field, cause);
        await RunAsync("kubectl delete quota team -n staging", isAdmin: true);
        await RejectsAsync("memory: 640Gi", "does not fit on machine-1");

        const string Show = "show work_mem; show search_path";
        const string Reloaded = """parameters: {work_mem: 8MB, search_path: '"$user", public, "$(a)"'}""";
        await ApplyAsync(Reloaded);
        Assert.Equal("8MB\n\"$user\", public, \"$(a)\"", await SqlAsync(Show, "-a orders"));
        Assert.DoesNotContain("failed", await RunAsync($"{WriterLog} | tail -n +{int.Parse(before) + 1}"));

        // The container starts again with the variables from before the reload.
        await RunAsync("kubectl exec orders-postgres-0 -- sh -c 'read p <$PGDATA/postmaster.pid; kill $p' || true");
        await PrintsAsync("sleep 1; kubectl get pod orders-postgres-0", "1/1 +Running +1 ");
        Assert.StartsWith("8MB", await SqlAsync(Show, "-a orders"));

        await ApplyAsync("parameters: {max_connections: '30'}");
        Assert.Equal("30\n4MB", await SqlAsync("show max_connections; show work_mem", "-a orders"));
        await ApplyAsync("memory: 320Mi, parameters: {work_mem: 16MB}");
        Assert.Equal("16MB", await SqlAsync("show work_mem", "-a orders"));
        Assert.DoesNotContain("not checked", await RunAsync("kubectl get events"));

        Task ApplyAsync(string fields)
        {
            Write("../orders.yaml", ServerOf(postgres, $"{Writers}, {fields}"));
            return RunAsync("controlplane apply --wait -f ../orders.yaml");
        }

        async Task RejectsAsync(string field, string cause)
        {
            Write("../orders.yaml", ServerOf(postgres, $"{Writers}, {field}"));
            await RunAsync("controlplane apply -f ../orders.yaml");
            await PrintsAsync($"sleep 1; kubectl get {Orders} -o jsonpath={{.status.message}}", cause);
            Assert.Contains("has not applied its settings",
                await RunAsync("controlplane apply --wait -f ../orders.yaml", 1));
        }
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_rotation_and_an_upgrade_need_no_client_and_outlast_a_tool_that_restores_the_spec()
    {
        PatroniImage.AddTo(_pool.Registry);
        var (postgres, _) = await StartAsync(machineCount: 1);
        await StartWriterAsync(postgres, $"postgres:{postgres}");
        await RequestAgainstManifestAsync("action: Rotate");
        await WritesAgainAsync();

        await RequestAgainstManifestAsync("action: Upgrade, version: 17, image: 'patroni:17'");
        await WritesAgainAsync();
        Assert.StartsWith("17", await SqlAsync("show server_version", "-a orders"));
        await RunAsync("kubectl apply -f ../orders.yaml");
        await PrintsAsync("sleep 1; kubectl get databaseservers", "Set `version: 17` and `image: patroni:17`");

        await RunAsync("""
            while sleep 1; do kubectl replace -f ../orders.yaml || true; done >/dev/null 2>&1 &
            trap "kill $!" EXIT
            controlplane app db undo orders-postgres upgrade
            """);
        await WritesAgainAsync();
        Assert.StartsWith($"{postgres}", await SqlAsync("show server_version", "-a orders"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_are_added_and_get_new_passwords_under_a_writer()
    {
        await StartReplicasAsync(machineCount: 3);
        await StartWriterAsync(17, "patroni:17");
        Write("../orders.yaml", ServerOf(17, $"{Writers}, image: 'patroni:17', replicas: 3"));

        // Without nodes, the standbys stay where a long copy would.
        const string Others = "-l kubernetes.io/hostname!=$(kubectl get pod -n staging orders-postgres-0 "
            + "-o jsonpath={.spec.nodeName})";
        await RunAsync($"kubectl cordon {Others}", isAdmin: true);
        await RunAsync("controlplane apply -f ../orders.yaml");
        await PrintsAsync("sleep 1; kubectl get databaseservers", "is not covered .* a node for");
        await SqlAsync("insert into t values (2)", "-a orders");
        await RunAsync($"kubectl uncordon {Others}", isAdmin: true);
        await RunAsync(WaitForOrders);
        Assert.Matches("\"synchronous_mode_strict\": ?true",
            await RunAsync("kubectl get cm orders-postgres-config -o jsonpath={.metadata.annotations.config}"));
        await RequestAgainstManifestAsync("action: Rotate");
        await WritesAgainAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_go_back_to_a_time_between_a_switchover_and_the_next_backup()
    {
        await StartReplicasAsync(machineCount: 3);
        await SetUpBackupsAsync();
        await DeployAsOwnerAsync(Three);
        await PrintsAsync($"ls {Archive}/*.base && ls -d ../machine-?/volumes/*/outbox | wc -l; sleep 1", "\n3$");
        var markers = (await RunAsync($"ls {Archive}/*.base")).Split('\n');
        await SqlAsync("create table t as select 1 n");
        await RunAsync($"kubectl delete {DatabasePod}");
        await PrintsAsync($"sleep 1; {Primary} -o name", @"^pod/shop-postgres-[bc]-0\z");
        await SqlAsync("insert into t values (2)");
        var time = await SqlAsync("select now()");
        await SqlAsync("insert into t values (3)");
        await AllMembersAsync();

        // The backup that follows a switchover may have preceded that time.
        var all = await PrintsAsync($"sleep 1; ls {Archive}/*.base", $"^(.*\n){{{markers.Length}}}");
        await RunAsync($"rm {string.Join(' ', all.Split('\n').Except(markers))}");
        await RunAsync($"controlplane app db restore postgres --time '{time}'");
        await EveryMemberHasAsync("1,2");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_quota_that_rejects_the_pod_and_a_backup_without_the_database_are_named()
    {
        var (postgres, _) = await StartAsync(machineCount: 1);
        await SetUpBackupsAsync();
        await RunAsync("kubectl create quota limits -n staging --hard limits.cpu=1", isAdmin: true);
        Write("../orders.yaml", ServerOf(postgres));
        await RunAsync("kubectl apply -f ../orders.yaml");
        await PrintsAsync("sleep 1; kubectl get databaseservers", "must specify limits.cpu");
        await RunAsync("kubectl delete quota limits -n staging", isAdmin: true);
        await RunAsync(WaitForOrders);

        await RunAsync("controlplane app db shell orders-postgres -- -d postgres -c 'drop database app'");
        await RunAsync("controlplane app db backup orders-postgres");
        Assert.Contains("the backup has no database app", await RunAsync($"{RestoreCommand} -a orders", 1));
    }

    // The writer logs "stored" or "failed" for each row.
    private async Task StartWriterAsync(int version, string image, string fields = Writers)
    {
        var workload = Repository.Read("manifests/templates/databaseserver.yaml").Split("---\n")[1]
            .Replace("postgres:17", image).Replace("/17/", $"/{version}/")
            .Replace("echo stored", "while sleep 0.5; do psql \"$DATABASE_URL\" -qc 'insert into t values (1)' "
                + "&& echo stored || echo failed; done");
        Write("../writer.yaml", workload);
        Write("../orders.yaml", ServerOf(version, $"{fields}, image: '{image}'"));
        await RunAsync($"kubectl apply -f ../orders.yaml -f ../writer.yaml; {WaitForOrders}");
        await WritesAgainAsync();
    }

    private async Task WritesAgainAsync()
    {
        await RunAsync($"kubectl rollout status deploy/writer {TestTimeout.Flag}");
        await PrintsAsync($"sleep 1; {WriterLog} --since 2s --tail 1", "stored");
    }

    // Applies the manifest every second until the request has ended, as a GitOps tool does.
    private async Task RequestAgainstManifestAsync(string fields)
    {
        await RunAsync($$$"""
            token=$(kubectl get {{{Orders}}} -o jsonpath={.status.requestToken})
            kubectl patch {{{Orders}}} --type merge -p "spec: {request: {token: $token, {{{fields}}} }}"
            while sleep 1; do kubectl apply -f ../orders.yaml || true; done >/dev/null 2>&1 &
            trap "kill $!" EXIT
            kubectl wait --for jsonpath={.status.lastOperation.request.token}=$token {{{Orders}}} {{{TestTimeout.Flag}}}
            """);
        Assert.Equal("", await RunAsync($"kubectl get {Orders} -o jsonpath={{.status.lastOperation.failure}}"));
    }
}
