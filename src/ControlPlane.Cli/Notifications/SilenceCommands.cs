using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Quantities;
using ControlPlane.Cli.Runtime;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
using ControlPlane.Server.Notifications;

namespace ControlPlane.Cli.Notifications;

/// <summary>The subcommands of <c>controlplane notify</c> that add, remove and list silences.</summary>
/// <remarks>Silences are stored in a reserved ConfigMap, which only administrators can write.</remarks>
internal static class SilenceCommands
{
    private const string FieldManager = "controlplane-silences";

    // They share a ConfigMap with the open problems.
    private const int SilencesMax = 200;
    private const int IdLengthMax = 500;

    public static Command Silence(Terminal terminal)
    {
        var id = new Argument<string>("ID")
        {
            Description = "An ID from `notify status`, or the name of a rule to silence all its warnings.",
        };
        var duration = new DurationOption("--for", "How long the silence lasts (default: until it is removed)");
        var command = new CommandWithExamples("silence",
            "Stop the posts and reminders of a problem, unless it gets worse. An outage cannot be silenced.", """
            controlplane notify silence disk:node/n1 --for 72h
            controlplane notify silence claim-backup     # all claims without a backup
            """)
        {
            id, duration,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            var wanted = parsed.GetValue(id)!;
            var until = EndOf(duration.Find(parsed), parsed.GetValue(duration));
            using var cluster = options.Connect(parsed, terminal);
            await UpdateAsync(cluster.Client, status => With(status, wanted, until), stop);
            var end = until is { } time ? $" until {Timestamps.Format(time)}" : "";
            terminal.Out.WriteLine($"{wanted} is silenced{end}; it is posted again if it gets worse");
            return ExitCode.Success;
        });
        return command;
    }

    public static Command Unsilence(Terminal terminal)
    {
        var id = new Argument<string>("ID") { Description = "An ID from `notify silences`." };
        var command = new CommandWithExamples(
            "unsilence", "Remove a silence.", "controlplane notify unsilence disk:node/n1")
        {
            id,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            var wanted = parsed.GetValue(id)!;
            using var cluster = options.Connect(parsed, terminal);
            await UpdateAsync(cluster.Client, status => Without(status, wanted), stop);
            terminal.Out.WriteLine($"{wanted} is no longer silenced");
            return ExitCode.Success;
        });
        return command;
    }

    public static Command List(Terminal terminal)
    {
        var command = new CommandWithExamples("silences", "List the silences.", "controlplane notify silences");
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var status = await cluster.Client.FindAsync<ConfigMap>(NotificationStatus.Key, stop);
            var silences = SilencesIn(status?.Data);
            if (json.IsWanted(parsed)) terminal.Out.WriteJson(JsonOutput.ListOf(silences.Select(ToJson)));
            else if (silences.Count == 0) terminal.Error.WriteLine("Nothing is silenced.");
            else new TablePrinter(terminal.Out).Print([["ID", "SEVERITY", "EXPIRES"], .. silences.Select(RowOf)]);
            return ExitCode.Success;
        });
        return command;
    }

    public static List<ProblemSilence> SilencesIn(IReadOnlyDictionary<string, string>? status) =>
    [
        .. ProblemSilence.ParseLines(
            status?.GetValueOrDefault(NotificationStatus.SilencesKey), TimeProvider.System.GetUtcNow()),
    ];

    /// <summary>Returns the stored silences with a new one, which covers the problem's present severity.</summary>
    /// <exception cref="UserException">The ID is unknown or that of an outage, or there are too many.</exception>
    public static List<ProblemSilence> With(
        IReadOnlyDictionary<string, string>? status, string id, DateTimeOffset? until)
    {
        var open = NotificationStatus.OpenIn(status).Find(one => one.Id == id);
        if (open?.Severity == ProblemSeverity.Outage)
        {
            throw new UserException($"{id} was posted as an outage, which cannot be silenced; repair its subject, "
                + "or delete it");
        }

        if (open is null && (SurveyRules.RuleOf(id) is null || id.Length > IdLengthMax || id.Any(char.IsControl)))
        {
            var rules = SurveyRules.All.Where(rule => rule.Exemption is null).Select(rule => rule.Name).Order();
            throw new UserException($"ID \"{Excerpt.Of(id, 100)}\" is not an open problem; copy one from "
                + $"`controlplane notify status`, or name a rule: {string.Join(", ", rules)}");
        }

        var others = SilencesIn(status).FindAll(one => one.Id != id);
        if (others.Count >= SilencesMax)
        {
            throw new UserException($"there are {others.Count} silences, which is the limit; remove some with "
                + "`controlplane notify unsilence`, or silence a whole rule");
        }

        return [.. others, new ProblemSilence(id, open?.Severity ?? ProblemSeverity.Warning, until)];
    }

    private static List<ProblemSilence> Without(IReadOnlyDictionary<string, string>? status, string id)
    {
        var silences = SilencesIn(status);
        return silences.RemoveAll(one => one.Id == id) > 0 ? silences : throw new UserException(
            $"ID \"{Excerpt.Of(id, 100)}\" is not silenced; copy one from `controlplane notify silences`");
    }

    private static DateTimeOffset? EndOf(TimeSpan? duration, string? text)
    {
        if (duration is not { } length) return null;
        if (length <= TimeSpan.Zero) throw new InputException($"--for: \"{text}\" must be positive, such as 72h");
        return Saturating.Add(TimeProvider.System.GetUtcNow(), length);
    }

    private static string[] RowOf(ProblemSilence silence) =>
        [silence.Id, SeverityOf(silence), silence.Until is { } until ? Timestamps.Format(until) : "never"];

    private static JsonObject ToJson(ProblemSilence silence) => new()
    {
        ["id"] = silence.Id,
        ["severity"] = SeverityOf(silence),
        ["expires"] = silence.Until is { } until ? Timestamps.Format(until) : null,
    };

    // The words with which messages start.
    private static string SeverityOf(ProblemSilence silence) =>
        silence.Severity == ProblemSeverity.Warning ? "warning" : "problem";

    private static async Task UpdateAsync(IResourceClient client,
        Func<IReadOnlyDictionary<string, string>?, List<ProblemSilence>> change, CancellationToken stop) =>
        await client.RetryOnConflictAsync(NotificationStatus.Key, stored =>
        {
            var lines = change(stored?.As<ConfigMap>().Data).Select(silence => silence.ToLine());
            var data = new JsonObject { [NotificationStatus.SilencesKey] = string.Join('\n', lines) };
            var version = stored is null ? null : $"{stored.ResourceVersion}";
            return NotificationStatus.ApplyAsync(client, FieldManager, data, version, stop);
        }, stop);
}
