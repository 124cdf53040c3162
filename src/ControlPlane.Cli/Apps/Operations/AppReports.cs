using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;
using ControlPlane.Health.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>The <c>app</c> commands that only read.</summary>
internal static class AppReports
{
    public static async Task ListAsync(
        Cluster cluster, bool isAll, bool isJson, Terminal terminal, CancellationToken stop)
    {
        var scope = isAll ? null : cluster.Namespace;
        var deployments = await cluster.Client.ListAsync(Deployment.Resource, new(scope, AppVersion.AppLabel), stop);
        var declared = await cluster.Client.ListAsync(App.Resource, new(scope), stop).OrNullIfNotFound();

        // An app that predates releases gets its App at its next deploy.
        var names = deployments.Items
            .Select(one => (one.Namespace, Name: one.ToDocument().Text("metadata", "labels", AppVersion.AppLabel)))
            .Union((declared?.Items ?? []).Select(one => (one.Namespace, one.Name)));
        var apps = new List<JsonObject>();
        foreach (var store in names.Order().Select(one => new AppStore(cluster.Client, one.Namespace!, one.Name)))
        {
            try
            {
                apps.Add(await StatusOfAsync(store, stop));
            }
            catch (UserException damaged)
            {
                terminal.Error.WriteLine($"warning: skipped {store.Namespace}/{store.Name}: {damaged.Message}");
            }
        }

        Print(terminal, isJson, apps, "namespace", "name", "release", "url");
    }

    public static async Task StatusAsync(AppSession app, bool isJson, CancellationToken stop)
    {
        var status = await StatusOfAsync(app.Store, stop);
        status["databases"] = await new DatabaseReport(app, stop).ReadAsync();
        status["schedules"] = await SchedulesOfAsync(app.Store, stop);
        if (status.Count("processes") + status.Count("databases") == 0) await app.Store.CurrentAsync(stop);
        var traffic = status["url"] is null ? null : await TrafficOfAsync(app, stop);
        AddHealth(status, app.Store, await AppHealthReader.ReadAsync(app.Store, traffic, stop));
        var survival = await HostSurvival.ReadAsync(app.Store, stop);
        var current = (await app.Store.ReleasesAsync(stop)).LastOrDefault();
        app.Terminal.Error.WriteLines(BuiltInConfig.WarningsOf(current?.Version));
        if (isJson)
        {
            status["hostLoss"] = survival?.ToJson();
            status["traffic"] = traffic?.ToJson();
            app.Terminal.Out.WriteJson(status);
            return;
        }

        Print(app.Terminal, false, [status], "name", "release", "url", "health");
        foreach (var problem in status.Items("problems"))
        {
            app.Terminal.Error.WriteLine($"problem: {problem.Text("summary")}. {problem.Text("reason")}");
            app.Terminal.Error.WriteLine($"  next: {problem.Text("command")}");
        }

        app.Terminal.Out.WriteLine();
        Print(app.Terminal, false, status.Items("processes"), "process", "replicas", "ready", "restarts", "command");
        PrintDatabases(app.Terminal, [.. status.Items("databases")]);
        PrintTraffic(app.Terminal, traffic);
        if (status.Count("schedules") > 0)
        {
            app.Terminal.Out.WriteLine();
            Print(app.Terminal, false, status.Items("schedules"), "schedule", "state", "running", "last", "cron");
        }

        if (survival is null || status.Text("health") == "stopped") return;
        app.Terminal.Out.WriteLines(["", survival.Line]);
    }

    public static async Task ReleasesAsync(AppSession app, bool isJson, CancellationToken stop)
    {
        // Also for an app whose first deploy has failed. The standard output has one row for each release.
        var failed = FailedDeploy.AllOf(await app.Store.FindAppAsync(stop));
        var lines = failed.Select(one => $"{Timestamps.Format(one.Time)} {one.Summary}");
        if (!isJson) app.Terminal.Error.WriteLines(lines);
        await app.Store.CurrentAsync(stop);
        var releases = (await app.Store.ReleasesAsync(stop)).Select(release => release.ToJson()).Reverse().ToList();
        foreach (var release in releases) release["base"] = release.TextOrNull("flags", DeployFlags.Base);
        if (!isJson)
        {
            Print(app.Terminal, false, releases, "number", "description", "user", "time", "base");
            return;
        }

        app.Terminal.Out.WriteJson(new JsonObject
        {
            ["items"] = new JsonArray([.. releases]),
            ["failed"] = new JsonArray([.. failed.Select(one => one.ToJson()).Reverse()]),
        });
    }

    public static async Task ConfigAsync(AppSession app, string? name, bool isJson, CancellationToken stop)
    {
        var current = (await app.Store.ReleasesAsync(stop)).LastOrDefault();
        var values = new JsonObject();
        var config = await app.Store.ConfigAsync(current?.Version.ConfigSecret, stop);
        foreach (var (key, value) in config.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            if (key == (name ?? key)) values[key] = Encoding.UTF8.GetString(Convert.FromBase64String(value.Text()));
        }

        if (name is not null && values.Count == 0) throw ConfigChange.NotSet(name);
        if (isJson) app.Terminal.Out.WriteJson(values);
        else if (name is null) app.Terminal.Out.WriteLines(values.Select(pair => $"{pair.Key}={pair.Value}"));
        // A script needs the exact value.
        else if (app.Terminal.IsOutRedirected) app.Terminal.Out.Unescaped.WriteLine(values.Text(name));
        else app.Terminal.Out.WriteLine(PrintableText.Quote(values.Text(name)));
    }

    public static UserException NoProcess(string name, IEnumerable<string> known) =>
        new($"there is no process \"{name}\"; use one of: {string.Join(", ", known)}");

    /// <returns>Null if another controller serves the Ingress, or the caller may not read the Service.</returns>
    private static async Task<ServiceTraffic?> TrafficOfAsync(AppSession app, CancellationToken stop)
    {
        var path = ServiceTraffic.Path
            + QueryString.Of(("namespace", app.Store.Namespace), ("service", app.Store.Name));
        var body = await DatabaseReport.OrNullAsync(
            app.Cluster.Connection.FetchAsync(HttpMethod.Get, path, cancellationToken: stop));
        return body is null ? null : ServiceTraffic.Of(JsonNode.Parse(body));
    }

    private static async Task<JsonObject> StatusOfAsync(AppStore store, CancellationToken stop)
    {
        var release = (await store.ReleasesAsync(stop)).LastOrDefault();
        var ingress = (await store.ListAsync(IngressView.Resource, stop)).FirstOrDefault(one => one.Name == store.Name);
        var processes = (await store.ListAsync(Deployment.Resource, stop)).Select(one =>
        {
            var process = one.ToDocument().Text("metadata", "labels", AppVersion.ProcessLabel);
            return new JsonObject
            {
                ["process"] = process,
                ["replicas"] = one.As<Deployment>().Replicas,
                ["ready"] = one.As<Deployment>().Status.ReadyReplicas,
                ["command"] = release?.Version.Processes.GetValueOrDefault(process),
            };
        });
        return new()
        {
            ["namespace"] = store.Namespace,
            ["name"] = store.Name,
            ["release"] = release?.Number,
            ["image"] = release?.Version.Image,
            ["url"] = ingress is null ? null : AppAddress.UrlOf(ingress.ToDocument())?.Url.AbsoluteUri,
            ["hosts"] = new JsonArray([.. AppVersion.HostsOf(ingress?.ToDocument()).Select(host => (JsonNode)host)]),
            ["processes"] = new JsonArray([.. processes]),
        };
    }

    private static async Task<JsonArray> SchedulesOfAsync(AppStore store, CancellationToken stop)
    {
        var rows = new JsonArray();
        if ((await store.ReleasesAsync(stop)).LastOrDefault()?.Version is not { } version) return rows;
        foreach (var schedule in version.Settings.Schedules)
        {
            var key = store.KeyOf(CronJob.Resource, version.NameOf(schedule.Name));
            if ((await DatabaseReport.OrNullAsync(store.Client.GetAsync(key, stop)))?.ToDocument() is not { } job)
            {
                continue;
            }

            rows.Add((JsonNode)new JsonObject
            {
                ["schedule"] = schedule.Name,
                ["state"] = job.Flag("spec", "suspend") == true ? "suspended" : "active",
                ["running"] = job.Count("status", "active"),
                ["last"] = job.TextOrNull("status", "lastScheduleTime"),
                ["cron"] = job.Text("spec", "schedule"),
            });
        }

        return rows;
    }

    private static void AddHealth(JsonObject status, AppStore store, ClusterSnapshot cluster)
    {
        var health = AppHealth.Of(cluster, store.Namespace, store.Name);
        status["health"] = health.State;
        status["problems"] = new JsonArray([.. health.Problems.Select(problem => new JsonObject
        {
            ["summary"] = $"{problem.About.Resource.Singular}/{problem.About.Name} {problem.What}",
            ["reason"] = problem.Reason,
            ["command"] = problem.Command,
        })]);
        foreach (var process in status.Items("processes"))
        {
            var key = store.KeyOf(Deployment.Resource, $"{store.Name}-{process.Text("process")}");
            process["restarts"] = cluster.WorkloadOf(key)?.RestartCount;
        }
    }

    private static void PrintTraffic(Terminal terminal, ServiceTraffic? traffic)
    {
        if (traffic?.Describe() is not { } cells) return;
        terminal.Out.WriteLine();
        var row = new JsonObject();
        foreach (var (label, value) in cells) row[label] = value;
        Print(terminal, false, [row], [.. cells.Select(cell => cell.Label)]);
    }

    private static void PrintDatabases(Terminal terminal, List<JsonObject> databases)
    {
        if (databases.Count == 0) return;
        var rows = databases.ConvertAll(DatabaseReport.CellsOf);
        terminal.Out.WriteLine();
        Print(terminal, false, rows, [.. rows[0].Select(cell => cell.Key)]);
        terminal.Error.WriteLines(databases.SelectMany(
            row => row.Texts("warnings"), (row, warning) => $"warning: {row.Text("database")}: {warning}"));
    }

    private static void Print(Terminal terminal, bool isJson, IEnumerable<JsonObject> rows, params string[] columns)
    {
        string[] header = [.. columns.Select(column => column.ToUpperInvariant())];
        string[] CellsOf(JsonObject row) => [.. columns.Select(name => $"{row[name] ?? "<none>"}")];
        if (isJson) terminal.Out.WriteJson(new JsonObject { ["items"] = new JsonArray([.. rows]) });
        else new TablePrinter(terminal.Out).Print([header, .. rows.Select(CellsOf)]);
    }
}
