using System.Diagnostics;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

public sealed partial class BackupDrillTests
{
    private const string Rows = $"kubectl {PostgresPod.Query} 'select count(*), sum(n) from t'";
    private const string Directories =
        "find worker-*/volumes -mindepth 1 -maxdepth 1 -type d ! -name '.kept-*' -printf '%H '";

    // A lease blocks the reader's open call. While it waits for one file, the other is closed and can be leased again,
    // so both shrink whenever a backup reads them. The script runs outside any pod, so it is not paused.
    private const string TruncateWhenOpened = """
        import fcntl, os, signal, sys
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
        file, other = (os.open(path, os.O_RDWR) for path in sys.argv[1:])
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        print("leased", flush=True)
        while True:
            signal.sigwait([signal.SIGIO])
            for each in (file, other): os.ftruncate(each, os.fstat(each).st_size - 1)
            fcntl.fcntl(other, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_UNLCK)
            file, other = other, file
        """;

    private readonly Dictionary<string, BinaryProcess> _nodes = [];

    [SlowFact]
    public async Task PostgreSQL_survives_killed_moves_and_the_loss_of_its_node()
    {
        File.WriteAllText(_scratch["db.yaml"], PostgresPod.Manifest("local"));
        var (server, listen) = await StartVolumeServerAsync();
        await StartNodeAsync("worker-1");
        await RunAsync($"kubectl apply -f db.yaml; {Guide("Make a backup consistent")}");
        await RunAsync("kubectl rollout status statefulset db");
        await RunAsync($"kubectl {PostgresPod.Query} 'create table t as select generate_series(1, 1000) n'");
        await RunAsync("head -c 60M /dev/urandom | tee $(echo worker-1/volumes/*)/filler >filler");
        await StartNodeAsync("worker-2");

        // Without its destination, a move is undone.
        var move = await MoveHalfwayAsync();
        _nodes["worker-2"].KillHard();
        await move.WaitForLineAsync("the agent of node worker-2 disconnected");
        await PrintsAsync(Rows, "1000|500500");
        await StartNodeAsync("worker-2");
        await PrintsAsync(Directories, "worker-1/volumes");

        // The next leader completes it, without the command.
        move = await MoveHalfwayAsync();
        server.KillHard();
        move.KillHard();
        await server.WaitForExitAsync();
        await StartServerAsync("s1", "s1", listen);
        await PrintsAsync(Directories, "worker-2/volumes");
        await PrintsAsync(Rows, "1000|500500");
        await RunAsync($"cmp filler worker-2/volumes/*/filler; {Guide("Drain a node")}; kubectl uncordon worker-1");

        // The row is only in the scheduled backup.
        await RunAsync(Guide("Back up a claim"));
        await RunAsync($"kubectl {PostgresPod.Query} 'insert into t values (7)'");
        await RunAsync("kubectl annotate pvc data-db-0 --overwrite 'controlplane.dev/backup-schedule=@every 1s'");
        await Eventually.BecomesAsync(() => RunAsync("kubectl get volumebackups"),
            table => Regex.Count(table, "Succeeded") >= 2);
        _nodes["worker-2"].KillHard();
        await _nodes["worker-2"].WaitForExitAsync();
        await RunAsync("mv worker-2 destroyed; kubectl delete node worker-2");
        await PrintsAsync("kubectl get pod db-0 -o jsonpath={.status.phase}", "Pending");
        var advice = "controlplane volume restore -n default data-db-0 --replace";
        await PrintsAsync($"kubectl describe pod db-0 | grep -om1 '{advice}'", advice);
        await PrintsAsync(Metric("stale"), "1");
        await RunAsync("kubectl annotate pvc data-db-0 --overwrite controlplane.dev/backup-schedule=@yearly");
        await RunAsync(Guide("Recover from a lost node"));
        await PrintsAsync(Rows, "1001|500507");

        await RunAsync($"{Guide("Restore as a new claim")}; {Guide("Recover without the cluster")}");
        await PrintsAsync("kubectl get pvc -o jsonpath={..phase}", "Bound Bound Bound");
        await PrintsAsync("kubectl get pv -o yaml | grep -c 'enforce-size: .true'", "3");
        await CheckAnotherTeamAsync();
        await CheckFailuresAndRetentionAsync();
    }

    [SlowFact]
    public async Task Without_storage_the_data_of_a_deleted_claim_and_of_a_deleted_namespace_returns()
    {
        RequireKubectl();
        await StartServerAsync("s1", "s1", "--listen 127.0.0.1:0");
        await StartNodeAsync("worker-1");
        File.WriteAllText(_scratch["claim.yaml"], Repository.Read("manifests/examples/persistentvolumeclaim.yaml"));
        await RunAsync("kubectl create namespace red; kubectl apply -n red -f claim.yaml");
        await PrintsAsync("kubectl logs -n red writer | wc -l", "1");
        await RunAsync("echo 42 >$(echo worker-1/volumes/*)/rows; kubectl delete -n red --now -f claim.yaml");
        var guide = Manual("Delete the data", "docs/guides/storage.md").Split('\n');
        var id = await KeptAsync("-n red", column: 1);
        await FailsAsync(guide[1].Replace("ID", id), "may read no history");
        await FailsAsync(guide[2].Replace("ID", id), "of this namespace");
        await RunAsync($"{guide[1]} -n red; {guide[2]} -n red".Replace("ID", id));
        await PrintsAsync("cat worker-1/volumes/*/rows; ls -A worker-1/volumes | grep -c kept", "42\n0");

        await PrintsAsync("kubectl get pv -o yaml | grep -c 'namespace-uid: [^{]'", "1");
        await RunAsync("kubectl delete namespace red; kubectl create namespace red");
        id = await KeptAsync("-A", column: 1);
        await FailsAsync($"controlplane volume restore -n red notes --backup notes.at-latest.{id}", "backup grant");
        await RunAsync($"controlplane backup grant {await KeptAsync("-A", column: 2)} --to red");
        await RunAsync($"{guide[1]} -n red".Replace("ID", id));
        Assert.Equal("42\n", await RunAsync("cat worker-1/volumes/*/rows"));

        async Task<string> KeptAsync(string scope, int column) => (await Eventually.BecomesAsync(
            () => RunAsync($"{guide[0]} {scope} | awk '/kept on worker-1/ {{ print ${column} }}'"),
            found => found != "")).Trim();
    }

    [SlowFact]
    public async Task A_backup_of_a_pod_that_writes_two_files_is_of_one_moment()
    {
        await StartWithClaimAsync();
        File.WriteAllText(_scratch["counter.yaml"], Repository.Read("manifests/examples/persistentvolumeclaim.yaml")
            .Replace("name: writer", "name: counter").Replace("date >> /notes/visits; cat /notes/visits",
                "cd /notes; head -c 20M /dev/urandom >m; echo counting; while :; do printf . >>a; printf . >>z; done"));
        await RunAsync("kubectl apply -f counter.yaml");
        await PrintsAsync("kubectl logs counter", "counting");
        await RunAsync("controlplane volume backup notes --name busy; controlplane volume restore copy --backup busy");
        var sizes = await RunAsync("stat -c %s worker-1/volumes/copy-*/[az]");
        var counts = sizes.Trim().Split().Select(long.Parse).ToList();
        Assert.InRange(counts[0] - counts[1], 0, 1);

        // The pod runs again.
        await RunAsync("z=worker-1/volumes/$(kubectl get pvc notes -o jsonpath={.spec.volumeName})/z; "
            + "size=$(stat -c %s $z); until [ $(stat -c %s $z) -gt $size ]; do sleep 0.1; done");
    }

    [SlowFact(IsLongest = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    public async Task A_volume_backup_of_3_GB_takes_no_more_memory_than_one_of_1_GB()
    {
        var server = await StartWithClaimAsync();
        var agent = (await RunAsync($"pgrep -P $(pgrep -P {_nodes["worker-1"].Id}) controlplane")).Trim();
        var peaks = new List<long[]>();
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(15));
        foreach (var gigabytes in (int[])[1, 3])
        {
            // Not sparse. A tenth is random, so the archive has a tenth of the size.
            await RunAsync("head -c 10MB /dev/urandom >part; head -c 90MB /dev/zero >>part; "
                + $"for i in $(seq {gigabytes}0); do cat part; done >$(echo worker-1/volumes/*)/file");
            var clock = Stopwatch.StartNew();
            var printed = await RunAsync("controlplane volume backup notes 2>&1");
            var lines = await RunAsync($"awk '/VmHWM/ {{ print $2 }}' /proc/{server.Id}/status /proc/{agent}/status");
            peaks.Add([.. lines.Trim().Split().Select(kibibytes => long.Parse(kibibytes) >> 10)]);
            output.WriteLine($"{printed}{clock.Elapsed}; peak MiB of server and agent: {string.Join(", ", peaks[^1])}");

            // Without a terminal, the bar is printed every ten seconds.
            if (clock.Elapsed.TotalSeconds > 20) Assert.Matches(@"\[[# ]+\] .* of (9|2)", printed);
        }

        Assert.All(peaks[0].Zip(peaks[1]), pair => Assert.InRange(pair.Second, 0, pair.First * 1.1));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "volumes")]
    public async Task A_move_whose_destination_goes_silent_names_that_node()
    {
        await StartWithClaimAsync();
        await RunAsync("kubectl delete pod writer --now; head -c 200M /dev/urandom >$(echo worker-1/volumes/*)/filler");
        await StartNodeAsync("worker-2");
        var agent = (await RunAsync($"pgrep -P $(pgrep -P {_nodes["worker-2"].Id}) controlplane")).Trim();
        var move = await MoveHalfwayAsync("notes");
        await RunAsync($"kill -STOP {agent}");
        Assert.Contains("node worker-2", await move.WaitForLineAsync("the agent of node"));
    }

    private static string Guide(string heading) => Manual(heading, "docs/guides/volume-backups.md");

    private static string Metric(string name) =>
        $"kubectl get --raw /metrics | awk '/^controlplane_volume_backup_{name}.*data-db-0/ {{ print $2 }}'";

    private async Task CheckAnotherTeamAsync()
    {
        await RunAsync("kubectl create namespace red; controlplane user add red --role edit -n red; "
            + "kubectl create rolebinding reader --clusterrole view --user red");
        const string Red = "controlplane volume restore a -n red --kubeconfig red.kubeconfig";
        await FailsAsync($"{Red} --backup default/before-upgrade", "volumebackups/data");
        await FailsAsync($"{Red} --size 1Gi --file volumes/a/b/c", "volumebackups/data");
        await FailsAsync(Red.Replace("restore", "move"), "forbidden");

        // The database is a host process.
        await RunAsync("kubectl label namespace default pod-security.kubernetes.io/enforce=privileged");
        await RunAsync("kubectl create rolebinding writer --clusterrole edit --user red");
        await RunAsync($"{Red} --backup default/before-upgrade; controlplane volume backup a -n red");
        await FailsAsync("controlplane volume restore b --backup before-upgrade --size 1Mi", "raise --size");
        await RunAsync("kubectl create role restorer --verb '*' --resource pvc,volumerestores,volumebackups/data; "
            + "kubectl delete rolebinding writer; kubectl create rolebinding restorer --role restorer --user red");
        await FailsAsync("controlplane volume restore data-db-0 --replace -n default --kubeconfig red.kubeconfig",
            "cannot delete resource \"pods\"");
    }

    private async Task CheckFailuresAndRetentionAsync()
    {
        await FailsAsync("controlplane volume restore data-db-0", "--replace");
        await FailsAsync("controlplane volume restore gone --replace --backup before-upgrade", "leave out --replace");
        await FailsAsync("kubectl annotate pvc scratch controlplane.dev/backup-schedule=nightly", "cron expression");
        await RunAsync("truncate -s -1 backups/volumes/default.*/*/*");
        await FailsAsync("controlplane volume restore data-db-0 --replace", "corrupt or incomplete");
        await PrintsAsync(Rows, "1001|500507");

        await RunAsync("kubectl annotate namespace default --overwrite controlplane.dev/volume-backup-retention=1");
        await RunAsync("controlplane volume backup data-db-0");
        await PrintsAsync("ls backups/volumes/*/*/*.age | wc -l; kubectl get volumebackups | grep -c Succ", "2\n1");
        await PrintsAsync(Metric("failing"), "0");

        await RunAsync("kubectl set env statefulset db CONTROLPLANE_BACKUP_HOOK='cd /tmp/data; test ! -L snapshot "
            + "|| { echo again; exit 3; }; rm -r snapshot; ln -s pgdata snapshot'; kubectl rollout status sts db");
        await FailsAsync("controlplane volume backup data-db-0", "\"snapshot\" is not a directory");
        await FailsAsync("controlplane volume backup data-db-0", "exit status 3: again");
        await PrintsAsync(Metric("failing"), "1");

        // The hook of a canceled backup is still running.
        await RunAsync("kubectl set env statefulset db CONTROLPLANE_BACKUP_DIR=busy CONTROLPLANE_BACKUP_HOOK='cd "
            + "/tmp/data; mkdir -p busy; until [ -e go ]; do sleep 0.1; done'; kubectl rollout status sts db");
        Start("controlplane volume backup data-db-0 --name canceled");
        await RunAsync("until [ -d worker-1/*/*/busy ]; do sleep 0.1; done; kubectl delete volumebackup canceled");
        var next = Start("controlplane volume backup data-db-0");
        await next.WaitForLineAsync("waiting for an earlier hook");
        await RunAsync("kubectl exec db-0 -- touch /tmp/data/go");
        await next.WaitForLineAsync("copied ");

        await CheckIncompleteBackupAsync();

        // A recreated claim neither displaces nor hides the backup of its predecessor.
        await RunAsync("kubectl annotate namespace red controlplane.dev/volume-backup-retention=1; "
            + "kubectl delete pvc -n red a; controlplane volume restore -n red a; "
            + $"kubectl wait -n red pvc a --for jsonpath={{.status.phase}}=Bound {TestTimeout.Flag}; "
            + "controlplane volume backup -n red a");
        await FailsAsync("controlplane volume restore -n red a --replace", "was recreated");
        await RunAsync("kubectl delete statefulset db; kubectl delete pvc --all -A");
        await PrintsAsync($"kubectl get pv -o name; {Directories}", "");
    }

    private async Task CheckIncompleteBackupAsync()
    {
        Assert.DoesNotContain("claim default/scratch has no backup", await RunAsync("controlplane doctor || true"));
        await RunAsync("controlplane volume backup scratch --name whole; "
            + "ln -s worker-1/volumes/$(kubectl get pvc scratch -o jsonpath={.spec.volumeName}) volume; "
            + "rm -r volume/*; head -c 1048575 /dev/zero | tee volume/busy >volume/other");
        File.WriteAllText(_scratch["truncate.py"], TruncateWhenOpened);
        var writer = Start("python3 truncate.py volume/busy volume/other");
        await writer.WaitForLineAsync("leased");
        await FailsAsync("controlplane volume backup scratch --name torn", "incomplete: ./busy changed");
        writer.KillHard();
        await PrintsAsync("kubectl get events | grep -c 'VolumeBackupIncomplete.*torn.*busy changed'", "1");
        await PrintsAsync("ls backups/volumes/*/scratch | grep -c 'age$'", "2");
        Assert.Contains("the last complete one is",
            await RunAsync("controlplane volume restore scratch --replace --latest 2>&1"));
    }

    private void RequireKubectl()
    {
        var tools = Environment.GetEnvironmentVariable("KUBE_BIN");
        Assert.SkipUnless(Environment.IsPrivilegedProcess && tools is not null, "needs root and KUBE_BIN");
        _environment["PATH"] = $"{tools}:{_environment["PATH"]}";
        _environment["KUBECONFIG"] = "s1/kubeconfig";
    }

    // It gets the storage's credentials only from the setup.
    private async Task<BinaryProcess> StartServerAsync(string name, string data, string flags)
    {
        var server = Start($"env -u AWS_SECRET_ACCESS_KEY controlplane server --name {name} --data {data} {flags}");
        await server.WaitForLineAsync("Ready: ");
        return server;
    }

    private async Task<(BinaryProcess Server, string Listen)> StartVolumeServerAsync()
    {
        RequireKubectl();
        var listen = $"--listen 127.0.0.1:{Scratch.FreePorts(1)[0]}";
        var server = await StartServerAsync("s1", "s1", listen);
        await RunAsync(Manual("Set up backups"));
        return (server, listen);
    }

    // Uses the flags instead of the setup.
    private async Task<BinaryProcess> StartWithClaimAsync()
    {
        RequireKubectl();
        await RunAsync("controlplane backup keygen volumes.key");
        var server = await StartServerAsync(
            "s1", "s1", "--listen 127.0.0.1:0 --volume-backup-to backups --volume-backup-key-file volumes.key");
        await StartNodeAsync("worker-1");
        File.WriteAllText(_scratch["claim.yaml"], Repository.Read("manifests/examples/persistentvolumeclaim.yaml"));
        await RunAsync("kubectl apply -f claim.yaml");
        await PrintsAsync("kubectl logs writer | wc -l", "1");
        return server;
    }

    // In a PID namespace, so that killing the node also kills its pods.
    private async Task StartNodeAsync(string name)
    {
        _nodes[name] = Start("unshare --pid --ipc --fork --mount-proc --kill-child env -u AWS_SECRET_ACCESS_KEY bash -c"
            + $" 'controlplane agent --kubeconfig $KUBECONFIG --name {name} --data {name} --runtime process; exit'");
        await RunAsync($"kubectl wait node {name} --for create {TestTimeout.Flag}; "
            + $"kubectl wait node {name} --for condition=Ready {TestTimeout.Flag}");
    }

    private async Task<BinaryProcess> MoveHalfwayAsync(string claim = "data-db-0")
    {
        var move = Start($"controlplane volume move {claim} --node worker-2");
        await RunAsync("until [ -s worker-2/volumes/.copy-*/filler ]; do sleep 0.01; done");
        return move;
    }

    private async Task FailsAsync(string command, string cause) =>
        Assert.Contains(cause, await RunAsync($"! {command} 2>&1"));

    private Task<string> PrintsAsync(string script, string expected) => Eventually.BecomesAsync(
        () => RunAsync($"({script}) 2>&1 || true"), printed => printed.Trim() == expected);
}
