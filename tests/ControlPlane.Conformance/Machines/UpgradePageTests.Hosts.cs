using System.Net;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

// What follows an upgrade in the life of the hosts, under the same traffic.
public sealed partial class UpgradePageTests
{
    private const string ListRuns = @"sed -En 's/.*run=([a-z]+-[0-9]+).*/\1/p' jobs";

    [SlowFact(IsLongest = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task No_row_or_scheduled_run_is_lost_in_an_upgrade_a_patch_round_and_a_replacement()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_a4004e55");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_a4004e55 is not set; run .ci/long hosts");
        AddOrdersImages();
        await StartAsync(serverCount: 3, released);
        await StartTrafficAsync();
        await StartScheduleAsync();

        await UpgradeAsync(BlocksOf("Upgrade", 2));
        await PatchAsync();
        await ReplaceAsync();

        await UntilRunEndsAsync();
        var runs = LinesOf(await Hosts.OkAsync(Visitor, ListRuns));
        var first = int.Parse(runs[0].Split('-')[1]);
        Assert.Equal(runs.Select((_, index) => $"{(index % 2 == 0 ? "start" : "end")}-{first + (index / 2)}"), runs);
        await StopWritesAsync();
        await AssertStoredAsync(await AcknowledgedRowsAsync());
        await ReportAsync("cut -d ' ' -f 1 writes | uniq -c");
    }

    // A Job's name ends with its minute.
    private async Task StartScheduleAsync()
    {
        await Hosts.OkAsync(Visitor, "/usr/bin/python3 -m http.server -d /run/bin 8080 < /dev/null > jobs 2>&1 &");
        await UntilAsync(1, $"curl -s 10.0.0.{Visitor}:8080", "Directory");
        await ApplyAsync($$"""
            apiVersion: batch/v1
            kind: CronJob
            metadata: {name: billing}
            spec:
              schedule: '* * * * *'
              jobTemplate:
                spec:
                  template:
                    spec:
                      restartPolicy: Never
                      containers:
                      - name: main
                        image: busybox
                        command:
                        - sh
                        - -c
                        - |
                          minute=`busybox hostname | busybox cut -d - -f 2`
                          busybox wget -qO- http://10.0.0.{{Visitor}}:8080/?run=start-$minute
                          sleep 15
                          busybox wget -qO- http://10.0.0.{{Visitor}}:8080/?run=end-$minute
            """);
    }

    private async Task UntilRunEndsAsync()
    {
        var before = await Hosts.OkAsync(Visitor, ListRuns);
        await Eventually.BecomesAsync(
            () => Hosts.OkAsync(Visitor, ListRuns), runs => runs != before && LinesOf(runs)[^1].StartsWith("end"));
    }

    private async Task PatchAsync()
    {
        await using var inbox = await WebhookInbox.StartAsync(IPAddress.Loopback);
        await using var relays = new LoopbackRelays(Hosts);
        await relays.ShareAsync(new Uri(inbox.Url).Port, 1, 2, 3);
        await RunAsync($"controlplane notify set {inbox.Url}");
        for (var host = 1; host <= 3; host++)
        {
            await RunAsync($"controlplane host prepare-reboot host-{host}");
            await ShutDownAsync(host);

            // The app without replicas has its data on the last host. An unplanned absence would be posted no later.
            if (host == 3) await Eventually.UntilAsync(() => inbox.Text.Contains("shop"), () => "a post of the outage");
            await BootAgainAsync(host);
            await UntilAsync(1, $"{Admin}kubectl get node host-{host}", $"host-{host} +Ready ");
        }

        await AssertDataAsync();
        await RunAsync("controlplane notify off");
        TestContext.Current.TestOutputHelper!.WriteLine(inbox.Text);
        Assert.DoesNotMatch(@"/host-\d is|orders", inbox.Text);
    }

    private async Task ReplaceAsync()
    {
        await WaitForArchiveAsync();
        await UntilRunEndsAsync();
        await Hosts.DestroyAsync(3);
        await RunAsync("controlplane host remove host-3 --powered-off");
        await JoinAsync(Visitor, "10.0.0.1", isServer: true, "--name host-3");
        await RunAsync("controlplane backup recover");
        await AssertDataAsync();
        await UntilAsync(1, $"{Admin}kubectl get databaseserver orders-postgres", "Ready .*3/3");
    }
}
