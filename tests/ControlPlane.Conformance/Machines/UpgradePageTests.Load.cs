using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

// The requests, writes and Jobs that continue throughout.
public sealed partial class UpgradePageTests
{
    private const string DeployOrders = $"{Deploy} orders --image orders:1 --host orders.test";
    private const string OrdersSql = "controlplane app db shell -a orders postgres -- -Atc";
    private const string Redis = "controlplane app db shell -a cache redis --";

    private int _jobCount;

    private static string[] LinesOf(string printed) => printed.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private void AddOrdersImages()
    {
        var patroni = PatroniImage.Build();
        var code = TestImage.Text("orders.py", File.ReadAllText($"{AppContext.BaseDirectory}/Visitors/orders.py"));
        Hub.Add("library/patroni:17", patroni);
        Hub.Add("library/orders:1", TestImage.Of([], [.. patroni.Layers, TestImage.Layer(code)]));
    }

    private async Task StartTrafficAsync()
    {
        await RunAsync($$"""
            mkdir orders
            printf 'release: python3 /orders.py migrate\nweb: exec python3 /orders.py\n' > orders/Procfile
            echo "databases: {postgres: {version: 17, replicas: 3, image: 'patroni:17'} }" > orders/Appfile.yaml
            {{DeployOrders}}
            """);
        await Hosts.OkAsync(Visitor, """
            while sleep 0.2; do
              curl -sSm 20 -H 'Host: shop.test' '10.0.0.[1-3]' || true
            done < /dev/null > responses 2>&1 &
            row=0
            while sleep 0.2; do
              if [ -e stop ]; then echo stopped > stop; break; fi
              row=$((row + 1))
              curl -sm 20 -o /dev/null -w "%{http_code} $row\n" -X POST -H 'Host: orders.test' \
                10.0.0.$((row % 3 + 1))/$row || true
            done < /dev/null > writes 2>&1 &
            """);
    }

    private Task<string> StoreResultAndKeyAsync() => RunAsync($$"""
        mkdir cache
        echo 'worker: sleep 100000' > cache/Procfile
        echo 'databases: {redis: {version: {{RedisVersion}} } }' > cache/Appfile.yaml
        {{Deploy}} cache --from busybox
        {{Redis}} set greeting hello
        {{Mirrored}} controlplane job run --name report --image busybox --cpus 10m -- 'echo 42 > $OUTPUT_DIR/sum'
        """);

    private async Task AssertResultAndKeyAsync()
    {
        await UntilAsync(AdminHost, $"{Admin}{Redis} get greeting", "^hello\n$");
        await RunAsync("rm -rf report; controlplane job fetch report report");
        Assert.Equal("42\n", await RunAsync("cat report/0/sum"));
    }

    private async Task StopWritesAsync()
    {
        await Hosts.OkAsync(Visitor, "touch stop");
        await UntilAsync(Visitor, "cat stop", "stopped");
    }

    // One Job runs at a time, for as many seconds as the visitor's file has, so the backlog outlasts the test.
    private async Task StartBacklogAsync()
    {
        await Hosts.OkAsync(Visitor, """
            mkdir www; echo 25 > www/seconds
            /usr/bin/python3 -m http.server -d www 8080 < /dev/null > jobs 2>&1 &
            """);
        await UntilAsync(1, $"curl -s 10.0.0.{Visitor}:8080/seconds", "^25");
        await ApplyAsync("""
            {apiVersion: controlplane.dev/v1, kind: Queue, metadata: {name: batch}, spec: {limit: {cpu: 10m}}}
            ---
            {apiVersion: v1, kind: Namespace, metadata: {name: batch, labels: {controlplane.dev/queue: batch}}}
            """);
        await RunAsync("controlplane user add alice --role edit --namespace batch");

        // Otherwise the upgrade's check would name the namespace, and the page's `setup` would stop.
        await RunAsync("kubectl annotate namespace batch controlplane.dev/allow-link-local=true");
        await SubmitJobsAsync(140);
    }

    private async Task SubmitJobsAsync(int count)
    {
        var jobs = Enumerable.Range(_jobCount, count).Select(number => $$"""
            apiVersion: batch/v1
            kind: Job
            metadata: {name: job-{{number}}, namespace: batch}
            spec:
              backoffLimit: 0
              template:
                spec:
                  restartPolicy: Never
                  containers:
                  - name: main
                    image: busybox
                    command: [sh, -c, 'sleep `busybox wget -qO- http://10.0.0.{{Visitor}}:8080/seconds?job={{number}}`']
                    resources: {requests: {cpu: 10m} }
            """);
        await Hosts.OkAsync(1, $"{Alice} apply -f - <<'END'\n{string.Join("\n---\n", jobs)}\nEND");
        _jobCount += count;
    }

    /// <summary>Waits for another Job and another row, and checks that no data is missing.</summary>
    private async Task AssertProgressAsync()
    {
        var earlierJobs = await StartedJobsAsync();
        var earlierRows = await AcknowledgedRowsAsync();
        var rows = await Eventually.BecomesAsync(AcknowledgedRowsAsync, now => now.Length > earlierRows.Length);
        await AssertStoredAsync(rows);
        await AssertDataAsync();
        await AssertResultAndKeyAsync();
        await Eventually.BecomesAsync(StartedJobsAsync, now => now.Length > earlierJobs.Length);
        await ReportAsync("date; grep -c job= jobs; cut -d ' ' -f 1 writes | uniq -c; sort responses | uniq -c");
    }

    private async Task AssertEachJobRunsOnceAsync()
    {
        await Hosts.OkAsync(Visitor, "echo 0 > seconds; mv seconds www/");
        await RunAsync("""kubectl patch queue batch --type merge -p '{"spec": {"limit": {"cpu": "40m"}}}'""");
        await RunAsync($"kubectl wait -n batch jobs --all --for condition=Complete {TestTimeout.Flag}");
        Assert.Equal($"{_jobCount}\n", await RunAsync("kubectl get jobs -n batch | grep -c Complete"));
        var started = await StartedJobsAsync();
        Assert.Equal(Enumerable.Range(0, _jobCount), started.Select(number => int.Parse(number)).Order());
    }

    private async Task AssertStoredAsync(string[] rows)
    {
        var stored = LinesOf(await AdminAsync($"{OrdersSql} 'table orders'"));
        Assert.Empty(rows.Except(stored));
    }

    private async Task<string[]> AcknowledgedRowsAsync() =>
        LinesOf(await Hosts.OkAsync(Visitor, "sed -n 's/^200 //p' writes"));

    private async Task<string[]> StartedJobsAsync() =>
        LinesOf(await Hosts.OkAsync(Visitor, @"sed -En 's/.*job=([0-9]+).*/\1/p' jobs"));

    private async Task<string> ReportAsync(string script)
    {
        var printed = await Hosts.OkAsync(Visitor, script);
        TestContext.Current.TestOutputHelper!.WriteLine($"$ {script}\n{printed}");
        return printed;
    }
}
