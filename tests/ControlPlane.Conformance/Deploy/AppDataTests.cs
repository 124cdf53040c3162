using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed class AppDataTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string SetUpBackups =
        "mkdir backups; $CLI backup setup $PWD/backups --recipient $($CLI backup keygen backup.key)";

    private readonly AppCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    public async Task Replicas_with_uploads_lose_no_request_in_a_deploy_and_no_file_in_a_destroy()
    {
        _cluster.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _cluster.StartAsync();
        await _cluster.ShellAsync(SetUpBackups);
        _cluster.Write("Appfile.yaml", "processes: {web: {replicas: 3, volumes: {uploads: {path: /uploads}}}}");
        const string Serve = "busybox httpd -f -p $PORT -h /uploads";
        var first = await _cluster.DeployAsync("--from", "busybox", "--command", $"echo sun >/uploads/photo; {Serve}");

        var deploys = DeployTwiceAsync();
        var pages = new List<string>();
        await Eventually.UntilAsync(async () =>
        {
            pages.Add(await _cluster.FetchAsync("/photo"));
            return deploys.IsCompleted;
        }, () => "the deploys have not ended");
        await deploys;
        output.WriteLine(string.Join(", ", pages.CountBy(page => page)));
        var status = await _cluster.RunAsync(0, "app", "status", "-a", "shop");
        var claim = await _cluster.ShellAsync("kubectl get pvc -o jsonpath={..metadata.annotations}");
        var destroyed = await DestroyAsync();
        Assert.Multiple(
            () => Assert.Equal(["sun\n"], pages.Distinct()),
            () => Assert.Matches("Survives a host: no, because .*the volume uploads is on one node", first),
            () => Assert.Contains("Survives a host: no", status),
            () => Assert.DoesNotContain("not backed up", first),
            () => Assert.Contains("0 3 * * *", claim),
            () => Assert.Contains("Backed up shop.volume-uploads", destroyed));

        await RestoreAsync(destroyed, "--from", "busybox", "--command", Serve);
        await UntilPageAsync("/photo", "sun\n");

        async Task DeployTwiceAsync()
        {
            await _cluster.DeployAsync("--command", Serve);
            Assert.Contains("Rolled back", await _cluster.RunAsync(1, "deploy", "shop", "--command", "exit 1"));

            // The commands do not wait for the exit of the old pods.
            await Eventually.BecomesAsync(
                () => _cluster.ShellAsync("kubectl get pods -l controlplane.dev/process=web -o name | wc -l"),
                count => count == "3\n");
        }
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "apps")]
    public async Task A_generated_Django_project_keeps_its_rows_and_files_by_following_the_deploy()
    {
        await DjangoProject.GenerateAsync(_cluster.Directory);
        _cluster.Registry.Add(DjangoProject.ImageName, await DjangoProject.BuildImageAsync(_cluster.Scratch));
        await _cluster.StartAsync(nodeCount: 2);
        await _cluster.ShellAsync($"{SetUpBackups}; kubectl cordon machine-1");
        _cluster.Write("shop/views.py", """
            from django.contrib.auth.models import User
            from django.core.files.base import ContentFile
            from django.core.files.storage import default_storage as files
            from django.http import HttpResponse

            def page(request):
                if name := request.GET.get('add'):
                    User.objects.create(username=name)
                    files.save(name, ContentFile('photo'))
                names = User.objects.order_by('id').values_list('username', flat=True)
                return HttpResponse(' '.join(f'{name}:{files.exists(name)}' for name in names))

            """);
        var advice = await _cluster.DeployAsync("--dry-run");
        foreach (Match step in Regex.Matches(advice, @"(?m)^  Append to (\S+):\n(?:    (.*\n))+"))
        {
            var lines = step.Groups[2].Captures.Select(line => line.Value);
            File.AppendAllText(Path.Combine(_cluster.Directory, step.Groups[1].Value), string.Concat(lines));
        }

        Assert.DoesNotContain("erases", await _cluster.DeployAsync());
        Assert.Equal("ann:True", await _cluster.FetchAsync("/?add=ann"));
        await _cluster.RunAsync(0, "app", "config", "set", "-a", "shop", "A=1");
        Assert.Equal("ann:True bob:True", await _cluster.FetchAsync("/?add=bob"));

        await RestoreAsync(await DestroyAsync());
        await UntilPageAsync("/", "ann:True bob:True");

        await _cluster.ShellAsync("$CLI volume backup shop.volume-data --name last");
        _cluster.CutPower("machine-2");
        await _cluster.ShellAsync("kubectl uncordon machine-1; kubectl delete node machine-2; "
            + "$CLI volume restore shop.volume-data --replace --backup last");
        await UntilPageAsync("/", "ann:True bob:True");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "apps")]
    public async Task A_volume_above_its_size_is_reported_until_it_grows_and_is_restored_where_it_fits()
    {
        _cluster.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _cluster.StartAsync(nodeCount: 3);
        await _cluster.OnAsync("machine-2", "mkdir -p volumes; mount -t tmpfs -o size=2m,mode=700 disk volumes");
        await _cluster.ShellAsync($"{SetUpBackups}; kubectl cordon machine-2 machine-3");
        _cluster.Write("Appfile.yaml", "processes: {web: {volumes: {data: {path: /data, size: 1Mi}}}}");
        await _cluster.DeployAsync("--from", "busybox", "--command",
            "busybox seq 500000 >/data/rows; exec busybox httpd -f -p $PORT");
        await _cluster.ShellAsync("$CLI volume backup shop.volume-data --name large");
        await Eventually.BecomesAsync(IsReportedAsync, isReported => isReported);

        _cluster.Write("Appfile.yaml", "processes: {web: {volumes: {data: {path: /data, size: 9Mi}}}}");
        await _cluster.DeployAsync("--command", "exec busybox httpd -f -p $PORT");
        await Eventually.BecomesAsync(IsReportedAsync, isReported => !isReported);

        await _cluster.ShellAsync("kubectl uncordon machine-2 machine-3; kubectl cordon machine-1");
        Assert.Contains("machine-3", await _cluster.ShellAsync("$CLI volume restore copy --backup large --size 9Mi"));

        async Task<bool> IsReportedAsync() =>
            (await _cluster.ShellAsync("$CLI doctor || :")).Contains("shop.volume-data has more data than its size");
    }

    private Task<string> DestroyAsync() => _cluster.RunAsync(0, "app", "destroy", "-a", "shop", "--confirm", "shop");

    private async Task RestoreAsync(string destroyed, params string[] flags)
    {
        var restore = Regex.Match(destroyed, "deploy the app, and run: controlplane (.*)").Groups[1].Value;
        await _cluster.DeployAsync(flags);
        await _cluster.RunAsync(0, restore.Split(' '));
    }

    private Task<string> UntilPageAsync(string path, string expected) =>
        Eventually.BecomesAsync(() => _cluster.FetchAsync(path), page => page == expected);
}
