using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;
using ControlPlane.Cli.Runtime;
using ControlPlane.Server.Notifications;

namespace ControlPlane.Cli.Notifications;

/// <summary><c>controlplane notify</c>: sets the webhook to which the leader posts problems.</summary>
internal static class NotifyCommand
{
    private const int NameLengthMax = 63;

    private static readonly TimeSpan FirstPostTimeout = TimeSpan.FromSeconds(30);

    public static Command Create(Terminal terminal) =>
        new("notify", "Post outages, failures and the warnings of doctor to a webhook in Slack's format.")
        {
            Set(terminal),
            Status(terminal),
            SilenceCommands.Silence(terminal),
            SilenceCommands.Unsilence(terminal),
            SilenceCommands.List(terminal),
            Off(terminal),
        };

    private static Command Set(Terminal terminal)
    {
        var url = new Argument<string>("URL") { Description = "The webhook, or - to read it from standard input." };
        var name = new Option<string?>("--name") { Description = "The cluster's name in messages", HelpName = "NAME" };
        var dashboard = new Option<string?>("--dashboard-url")
        {
            Description = "Where users open the dashboard. An app's problems then link to its page",
            HelpName = "URL",
        };
        var heartbeat = new Option<string?>("--heartbeat-url")
        {
            Description = "A URL to request every minute, so that an outside monitor notices the loss of all servers",
            HelpName = "URL",
        };
        var command = new CommandWithExamples("set", "Set the webhook, and wait until it has accepted a test message.",
            "controlplane notify set - --name production < webhook-url.txt")
        {
            url, name, dashboard, heartbeat,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            var text = parsed.GetValue(url);
            if (text == "-") text = await BoundedInput.ReadLineAsync(terminal.In, stop);
            var document = SecretOf(text?.Trim() ?? "", parsed.GetValue(name) ?? "",
                parsed.GetValue(dashboard), parsed.GetValue(heartbeat));
            using var cluster = options.Connect(parsed, terminal);
            var query = new WriteQuery(NotificationTarget.Key.Name) { Force = true };
            var stored = await cluster.Client.PatchAsync(
                NotificationTarget.Key, null, PatchKind.Apply, JsonBytes.Of(document), query, stop);

            var target = NotificationTarget.Of(stored.As<Secret>())!;
            var status = await Poll.UntilAsync(
                () => FindStatusAsync(cluster.Client, target, stop), found => found is not null,
                TimeSpan.FromMilliseconds(200), FirstPostTimeout, TimeProvider.System, stop);
            RequireHeartbeat(target, RequirePosted(status));
            terminal.Out.WriteLine($"{target.Url.Authority} accepted a test message; notifications are on");
            return ExitCode.Success;
        });
        return command;
    }

    private static Command Status(Terminal terminal)
    {
        var command = new CommandWithExamples("status",
            "Show the webhook's host and the open problems with their IDs. Exits with 1 if posting fails.",
            "controlplane notify status");
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var secret = await cluster.Client.FindAsync<Secret>(NotificationTarget.Key, stop);
            if (NotificationTarget.Of(secret) is not { } target)
            {
                if (json.IsWanted(parsed)) terminal.Out.WriteJson(ToJson(null, null, []));
                else terminal.Out.WriteLine("notifications are off; turn them on with: controlplane notify set URL");
                return ExitCode.Success;
            }

            var status = RequirePosted(await FindStatusAsync(cluster.Client, target, stop));
            RequireHeartbeat(target, status);
            var postedAt = status.GetValueOrDefault(NotificationStatus.PostedKey);
            var silences = new Silences(SilenceCommands.SilencesIn(status));
            if (json.IsWanted(parsed))
            {
                var problems = NotificationStatus.OpenIn(status).Select(open => new JsonObject
                {
                    ["id"] = open.Id,
                    ["summary"] = open.Summary,
                    ["silenced"] = silences.Cover(open.Id, open.Severity),
                });
                terminal.Out.WriteJson(ToJson(target.Url.Authority, postedAt, problems));
                return ExitCode.Success;
            }

            terminal.Out.WriteLine($"notifications go to {target.Url.Authority}; the last was posted at {postedAt}");
            foreach (var open in NotificationStatus.OpenIn(status))
            {
                var remark = silences.Cover(open.Id, open.Severity) ? ", silenced" : "";
                terminal.Out.WriteLine($"open: {open.Summary} (ID: {open.Id}{remark})");
            }

            return ExitCode.Success;
        });
        return command;
    }

    private static JsonObject ToJson(string? host, string? postedAt, IEnumerable<JsonObject> problems) => new()
    {
        ["enabled"] = host is not null,
        ["host"] = host,
        ["lastPosted"] = postedAt,
        ["items"] = new JsonArray([.. problems]),
    };

    private static Command Off(Terminal terminal)
    {
        var command = new CommandWithExamples("off", "Forget the webhook.", "controlplane notify off");
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            await cluster.Client.DeleteIfExistsAsync(NotificationTarget.Key, stop);
            terminal.Out.WriteLine("notifications are off");
            return ExitCode.Success;
        });
        return command;
    }

    private static JsonObject SecretOf(string url, string name, string? dashboard, string? heartbeat)
    {
        // The error leaves the value out, because a nearly correct URL is still a credential.
        if (NotificationTarget.ParseUrl(url) is null)
        {
            throw new InputException("URL must start with https:// or http://; copy the incoming webhook's whole URL");
        }

        if (heartbeat is not null && NotificationTarget.ParseUrl(heartbeat) is null)
        {
            throw new InputException("--heartbeat-url must start with https:// or http://; copy the monitor's URL");
        }

        // A login link has a ticket in its fragment.
        if (dashboard is not null
            && NotificationTarget.ParseUrl(dashboard) is not { PathAndQuery: "/", Fragment: "", UserInfo: "" })
        {
            throw new InputException("--dashboard-url must have only a scheme and a host, as in https://example.com");
        }

        if (name.Length > NameLengthMax)
        {
            throw new InputException($"--name has {name.Length} characters; use at most {NameLengthMax}");
        }

        return new()
        {
            ["apiVersion"] = "v1",
            ["kind"] = "Secret",
            ["metadata"] = new JsonObject { ["name"] = NotificationTarget.Key.Name },
            ["data"] = new JsonObject
            {
                [NotificationTarget.UrlKey] = Encode(url),
                [NotificationTarget.NameKey] = Encode(name),
                [NotificationTarget.DashboardKey] = Encode(dashboard ?? ""),
                [NotificationTarget.HeartbeatKey] = Encode(heartbeat ?? ""),
                [NotificationTarget.NonceKey] = Encode($"{Guid.NewGuid()}"),
            },
        };

        static string Encode(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));
    }

    // Returns null until the leader has tried this target.
    private static async Task<IReadOnlyDictionary<string, string>?> FindStatusAsync(
        IResourceClient client, NotificationTarget target, CancellationToken stop)
    {
        var status = (await client.FindAsync<ConfigMap>(NotificationStatus.Key, stop))?.Data;
        return status?.GetValueOrDefault(NotificationStatus.TargetKey) == target.Id ? status : null;
    }

    private static void RequireHeartbeat(NotificationTarget target, IReadOnlyDictionary<string, string> status)
    {
        var result = status.GetValueOrDefault(NotificationStatus.HeartbeatKey, "");
        if (target.Heartbeat is null || result == NotificationStatus.HeartbeatAccepted) return;
        throw new UserException($"notifications are on, but the heartbeat fails: {result}; correct --heartbeat-url, "
            + "or allow the servers to reach it");
    }

    private static IReadOnlyDictionary<string, string> RequirePosted(IReadOnlyDictionary<string, string>? status)
    {
        if (status is null)
        {
            throw new UserException("the webhook is set, but the leader has not posted to it yet; check the "
                + "servers with `controlplane doctor`");
        }

        return status.GetValueOrDefault(NotificationStatus.ErrorKey) is { Length: > 0 } error
            ? throw new UserException($"{error}; the leader keeps trying. Set another URL, or allow the servers to "
                + "reach this one")
            : status;
    }
}
