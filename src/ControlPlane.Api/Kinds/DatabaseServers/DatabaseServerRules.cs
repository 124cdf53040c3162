using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.DatabaseServers;

internal sealed class DatabaseServerRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    private const int ImageLengthMax = 512, SelectorItemsMax = 20;

    private static readonly string[] PostgresFields =
        ["replicas", "extensions", "superuser", "scheme", "extra", "parameters", "patroniImage"];

    private static readonly (string Field, string Action)[] RequestFields =
    [
        ("backup", DatabaseAction.Restore), ("backupNamespace", DatabaseAction.Restore),
        ("member", DatabaseAction.Rebuild),
    ];

    // After a change of the spec, observedGeneration shows that the condition is out of date.
    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        ReadyConditions.SetPending(document);
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.RequireOneOf("engine", "postgres", "redis");
        var engine = spec.Text("engine");
        if (engine is not ("postgres" or "redis")) return;

        // This also makes the engine immutable.
        document.ChildOrEmpty("metadata").Syntax("name", name => DatabaseSyntax.NameProblem(name, engine));
        var isPostgres = engine == "postgres";
        spec.Require("version");
        spec.Between("version", isPostgres ? DatabaseSyntax.PostgresVersionMin : DatabaseSyntax.RedisVersionMin, 999);
        spec.Syntax("image", ImageProblem);
        spec.Syntax("backup", ScheduleProblem);
        spec.OneOf("deletionPolicy", "Delete", "Retain");
        if (spec.Amount("cpu") is { IsNegative: true }) spec.Invalid("cpu", "must be a quantity such as 250m");
        foreach (var field in (string[])["size", "memory"])
        {
            if (spec.Amount(field) < Quantity.Parse("1M")) spec.Invalid(field, "must be at least 1M, such as 512Mi");
        }

        if (isPostgres) CheckPostgres(spec);
        foreach (var field in PostgresFields.Where(field => !isPostgres && spec.Has(field)))
        {
            spec.Forbidden(field, "only postgres has this field; remove it");
        }

        spec.AtMost("clients", DatabaseSyntax.NamesMax);
        foreach (var client in spec.Items("clients"))
        {
            client.Syntax("app", DatabaseSyntax.AppProblem);
            if (client.CountOf("app", "podSelector") != 1) client.Invalid("app", "set either app or podSelector");
            var selector = client.ChildOrEmpty("podSelector");
            selector.AtMost("matchLabels", SelectorItemsMax);
            selector.AtMost("matchExpressions", SelectorItemsMax);
            foreach (var expression in selector.Items("matchExpressions"))
            {
                expression.AtMost("values", SelectorItemsMax);
            }
        }

        if (spec.Child("request") is { } request) CheckRequest(request);
        if (spec.Child("source") is not { } source) return;
        source.RequireSyntax("backup", BackupProblem);
        source.Syntax("backupNamespace", ObjectNames.Dns1123LabelProblem);
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var status = document.Object("status");
        return
        [
            Cell.Name(document),
            status.TextOrNull("phase") ?? DatabasePhase.Creating,
            Cell.OrNone($"{status.Number("version")}"),
            Cell.OrNone(status.Text("primary")),
            $"{status.Number("readyMembers") ?? 0}/{status.Number("members") ?? 0}",
            status.At("lastBackupTime") is null ? Cell.None : Cell.Since(status, now, "lastBackupTime"),
            Cell.Age(document, now),
            status.Text("message").Split('\n')[0],
        ];
    }

    private static void CheckPostgres(ObjectCheck spec)
    {
        if (spec.Number("replicas") is not (null or 1 or 3)) spec.Invalid("replicas", "must be 1 or 3");
        spec.OneOf("scheme", "postgres", "postgresql");
        spec.Syntax("patroniImage", ImageProblem);
        spec.AtMost("extensions", DatabaseSyntax.NamesMax);
        spec.Syntax("extensions", DatabaseSyntax.ExtensionProblem);
        spec.AtMost("extra", DatabaseSyntax.NamesMax);
        spec.Syntax("extra", DatabaseSyntax.ExtraProblem);
        spec.AtMost("parameters", DatabaseSyntax.ParametersMax);
        foreach (var (name, value) in spec.Value.Object("parameters") ?? [])
        {
            if (DatabaseSyntax.ParameterProblem(name, value.Text()) is not { } problem) continue;
            spec.Invalid(("parameters", name), value, problem);
        }
    }

    private static void CheckRequest(ObjectCheck request)
    {
        request.RequireSyntax("token", ObjectNames.Dns1123LabelProblem);
        request.RequireOneOf("action", DatabaseAction.Apply, DatabaseAction.Discard, DatabaseAction.Rebuild,
            DatabaseAction.Restart, DatabaseAction.Restore, DatabaseAction.Rotate, DatabaseAction.UndoUpgrade,
            DatabaseAction.Upgrade);
        var action = request.Text("action");
        if (action == DatabaseAction.Restore) request.RequireSyntax("backup", BackupProblem);
        if (action == DatabaseAction.Rebuild) request.RequireOneOf("member", "a", "b", "c");
        request.Syntax("backupNamespace", ObjectNames.Dns1123LabelProblem);
        request.Syntax("image", ImageProblem);
        request.Between("version", DatabaseSyntax.PostgresVersionMin, 999);
        if (request.Has("version") && action is not (DatabaseAction.Upgrade or DatabaseAction.UndoUpgrade))
        {
            request.Forbidden("version", "only the actions Upgrade and UndoUpgrade have this field; remove it");
        }

        if (request.Has("image") && action != DatabaseAction.Restart && !request.Has("version"))
        {
            request.Forbidden("image", "only the action Restart, and a request with a version, have this field");
        }

        if (request.Has("discard") && action is not (DatabaseAction.Rebuild or DatabaseAction.Restore))
        {
            request.Forbidden("discard", "only the actions Rebuild and Restore have this field; remove it");
        }

        foreach (var (field, owner) in RequestFields.Where(one => one.Action != action && request.Has(one.Field)))
        {
            request.Forbidden(field, $"only the action {owner} has this field; remove it");
        }
    }

    private static string? BackupProblem(string name) =>
        ObjectNames.Dns1123SubdomainProblem(RecoveryTarget.OfBackupName(name)?.BackupName ?? name) is null ? null
            : "must be a VolumeBackup, or a claim with a time, such as orders.postgres-17.at-2030-01-31T14:05:00Z";

    private static string? ImageProblem(string image) =>
        image.Length is > 0 and <= ImageLengthMax && !image.Any(char.IsWhiteSpace)
            ? null : "must be an image such as postgres:17";

    private static string? ScheduleProblem(string text) =>
        text == DatabaseServerSpec.NoBackup || CronSchedule.TryParse(text, out _, out _)
            ? null : $"must be a cron expression such as \"0 3 * * *\", or {DatabaseServerSpec.NoBackup}";
}
