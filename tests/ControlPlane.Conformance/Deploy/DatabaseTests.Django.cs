using System.Net;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string Push = "git add -A; git -c user.name=Dana -c user.email=dana@shop.test commit -qm change; "
        + "git push controlplane::staging/shop HEAD:main";

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [SlowFact]
    public async Task A_Django_app_goes_from_git_push_to_production_and_gets_a_dropped_table_back()
    {
        var project = _pool.Scratch["checkout"];
        await DjangoProject.GenerateAsync(project);
        _pool.Registry.Add(DjangoProject.ImageName, await DjangoProject.BuildImageAsync(_pool.Scratch));
        var (postgres, redis) = await StartAsync();
        await SetUpBackupsAsync();
        await using var ca = await Pebble.StartAsync(_pool.Scratch, new(IPAddress.Parse(_pool.AddressOf(1)), 80));
        using var admin = new JsonCluster(_pool.KubeConfig);
        await ca.ConfigureAsync(admin);
        WriteDjangoApp(postgres, redis);
        Task<string> PushAsync(int exitCode = 0) =>
            RunAsync($"export CONTROLPLANE_REGISTRIES={Mirrors}; {Push}", exitCode);

        await RunAsync("git init -q");
        Assert.Contains("Applying sessions.0001_initial", await PushAsync());
        await PrintsAsync("controlplane get volumebackups", $"shop.postgres-{postgres} +Succeeded");
        await WaitForCertificateAsync("shop.test", ca);
        Assert.Equal("users: ", await FetchAsync("shop.test", ca));

        // The worker takes a name from Redis, and stores it in PostgreSQL.
        await RedisAsync("rpush signups ada");
        await Eventually.BecomesAsync(() => FetchAsync("shop.test", ca), page => page == "users: ada");

        using var done = new CancellationTokenSource();
        var requests = 0;

        // The load lasts for several deploys.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));
        var load = Eventually.BecomesAsync(RequestAsync, _ => done.IsCancellationRequested);
        var wsgi = File.ReadAllText(Path.Combine(project, "shop/wsgi.py"));
        Write("shop/wsgi.py", "import time\ntime.sleep(3)\nraise RuntimeError('no license')");
        Assert.Matches("(?s)no license.*Rolled back.*rejected", await PushAsync(exitCode: 1));
        Write("shop/wsgi.py", wsgi);
        DjangoProject.SetPage(project, "1 / 0");
        Assert.Matches("(?s)500.*Rolled back.*rejected", await PushAsync(exitCode: 1));

        // The nightly command still has the working release.
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.Scratch["staging.kubeconfig"], _pool.Scratch);
        await kubectl.OkAsync("create", "job", "tonight", "--from", "cronjob/shop-nightly");
        await Eventually.BecomesAsync(() => kubectl.OkAsync("get", "job/tonight", "-o", "jsonpath={.status.succeeded}"),
            succeeded => succeeded == "1");
        Assert.Contains("| users: ada", await RunAsync("cd shop; controlplane app logs nightly"));
        Assert.Contains("is suspended", await RunAsync("controlplane app scale nightly=0"));
        Assert.Matches(@"nightly +suspended +\d", await RunAsync("controlplane app status"));
        Assert.Contains("use 0 to suspend", await RunAsync("controlplane app scale nightly=2", 2));
        Assert.Contains("runs at", await RunAsync("controlplane app scale nightly=1"));
        await done.CancelAsync();
        Assert.InRange(await load, 20, int.MaxValue);

        const string Production = "-n production";
        var promotion = await RunAsync("controlplane app promote --to production --host live.test");
        Assert.Contains("cronjob/shop-nightly", promotion);
        await WaitForCertificateAsync("live.test", ca);
        Assert.Equal("users: ", await FetchAsync("live.test", ca));
        await RunAsync($"controlplane app db shell redis {Production} -- rpush signups grace");
        await Eventually.BecomesAsync(() => FetchAsync("live.test", ca), page => page == "users: grace");

        await RunAsync($"controlplane app db backup postgres {Production}");
        await SqlAsync("drop table auth_user cascade", Production);
        Assert.Equal("500", await FetchAsync("live.test", ca));
        Assert.Contains("To return to it", await RunAsync($"controlplane app db restore postgres {Production}"));
        await Eventually.BecomesAsync(() => FetchAsync("live.test", ca), page => page == "users: grace");
        Assert.Equal("users: ada", await FetchAsync("shop.test", ca));

        async Task<int> RequestAsync()
        {
            Assert.Equal("users: ada", await FetchAsync("shop.test", ca));
            return ++requests;
        }
    }

    private void WriteDjangoApp(int postgres, int redis)
    {
        Write("Appfile.yaml", $$"""
            name: shop
            hosts: [shop.test]
            databases:
              postgres: {version: {{postgres}}}
              redis: {version: {{redis}}}
            schedules:
              nightly: {schedule: "0 3 * * *", command: python3 manage.py shell -c "import report"}
            """);
        Write("Procfile", """
            release: python3 manage.py migrate
            web: python3 -m gunicorn --bind 0.0.0.0:$PORT shop.wsgi
            worker: python3 manage.py shell -c "import worker"
            """);
        File.AppendAllText(_pool.Scratch["checkout/shop/settings.py"], """
            import os, urllib.parse
            url = urllib.parse.urlsplit(os.environ.get('DATABASE_URL', ''))
            DATABASES = {'default': {'ENGINE': 'django.db.backends.postgresql', 'NAME': url.path[1:],
                'USER': url.username, 'PASSWORD': url.password, 'HOST': url.hostname, 'PORT': url.port}}

            """);
        Write("shop/views.py", """
            from django.contrib.auth.models import User
            from django.http import HttpResponse

            def page(request):
                return HttpResponse('users: ' + ' '.join(user.username for user in User.objects.all()))
            """);
        Write("report.py", "from shop.views import page\nprint(page(None).content.decode())");
        Write("worker.py", """
            import os, socket, urllib.parse
            from django.contrib.auth.models import User

            url = urllib.parse.urlsplit(os.environ['REDIS_URL'])
            redis = socket.create_connection((url.hostname, url.port)).makefile('rw')
            def call(command, lines):
                print(command, file=redis, flush=True)
                return [redis.readline().strip() for _ in range(lines)][-1]

            assert call('PING', 1).startswith('-NOAUTH')
            assert call(f'AUTH {url.username} {url.password}', 1) == '+OK'
            while True:
                User.objects.create(username=call('BLPOP signups 0', 5))
            """);
    }

    private Task<string?> WaitForCertificateAsync(string host, Pebble ca) => Eventually.BecomesAsync(
        () => ca.SerialAsync(new(IPAddress.Parse(_pool.AddressOf(1)), 443), host), serial => serial != null);

    // Returns the page, or the status code of an error.
    private async Task<string> FetchAsync(string host, Pebble ca)
    {
        using var http = new HttpClient(
            new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = ca.Trust } });
        http.DefaultRequestHeaders.Host = host;
        using var response = await http.GetAsync($"https://{_pool.AddressOf(1)}/", Stop);
        return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(Stop)
            : $"{(int)response.StatusCode}";
    }
}
