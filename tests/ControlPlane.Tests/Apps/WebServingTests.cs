using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Recipes;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Apps;

public sealed class WebServingTests
{
    private const string Volume = "volumes: {data: {path: /data}}";

    [Theory]
    [InlineData("", "", 30, 60)]
    [InlineData("", "drain: 2m", 120, 150)]
    [InlineData("drain: 2m", "", 30, 60)]
    [InlineData("drain: 1s", "drain: 1s", 1, 30)]
    [InlineData("", Volume, 3, 30)]
    [InlineData(Volume, Volume, 3, 30)]
    public void The_delay_before_SIGTERM_extends_the_grace_period(string first, string next, long delay, long grace)
    {
        var pod = Deploy(next, Deploy(first, null)).Object("spec", "template", "spec");
        Assert.Equal(delay, pod.Items("containers").Single().Number("lifecycle", "preStop", "sleep", "seconds"));
        Assert.Equal(grace, pod.Number("terminationGracePeriodSeconds") ?? 30);
    }

    [Theory]
    [InlineData("drain: 30")]
    [InlineData("drain: 0s")]
    [InlineData("drain: 2h")]
    [InlineData($"drain: 9s, {Volume}")]
    public void An_invalid_delay_is_rejected(string web) =>
        Assert.Contains("processes.web.drain", Assert.Throws<UserException>(() => Deploy(web, null)).Message);

    [Theory]
    [InlineData("gunicorn app:app", "", true)]
    [InlineData("cd src && python3 -m gunicorn -w 4 -k sync --threads=1 app:app", "# threads = 4", true)]
    [InlineData("gunicorn --threads $THREADS app:app", "", false)]
    [InlineData("gunicorn -k uvicorn.workers.UvicornWorker app:app", "", false)]
    [InlineData("gunicorn --config ./gunicorn.conf.py app:app", "worker_class = 'gthread'\r\n", false)]
    [InlineData("gunicorn app:app", "threads = 4", false)]
    [InlineData("node gunicorn.js", "", false)]
    public void Only_a_synchronous_Gunicorn_draws_a_warning(string command, string config, bool warns)
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["gunicorn.conf.py"], config);
        var project = new Project(scratch.DirectoryPath, ["gunicorn.conf.py"]);
        Assert.Equal(warns, GunicornWorkers.WarningsOf(project, command).Any());
    }

    private static JsonObject Deploy(string web, JsonObject? existing)
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch[Appfile.FileName], $"processes: {{web: {{{web}}}}}");
        var app = new AppVersion("shop", "default", "image", new Dictionary<string, string> { ["web"] = "serve" }, 80)
        {
            Settings = Appfile.Read(scratch.DirectoryPath, ["web"]),
        };
        return app.DeploymentOf("web", existing);
    }
}
