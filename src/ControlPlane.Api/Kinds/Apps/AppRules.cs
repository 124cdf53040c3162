using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Apps;

/// <remarks>Admission checks <c>spec.settings</c>, by the rules of an Appfile.</remarks>
internal sealed class AppRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    /// <summary>Of a request's description, and of its failure.</summary>
    public const int TextLengthMax = 500;

    public const int TimeoutSecondsMax = 30 * 24 * 60 * 60;

    private const int ProcessNameLengthMax = 30, ProcessesMax = 100, BuildEntriesMax = 30, HostsMax = 1000;

    // The status repeats these fields, and the controller's work grows with them.
    private const int FieldLengthMax = 64 << 10;

    private static readonly (string Field, string Action)[] RequestFields =
    [
        ("variables", AppAction.Configure), ("secret", AppAction.Configure), ("hosts", AppAction.Configure),
        ("processes", AppAction.Restart), ("release", AppAction.Rollback), ("keepConfig", AppAction.Rollback),
        ("keep", AppAction.Prune), ("failure", AppAction.Report),
    ];

    /// <summary>Returns how the names of the Secrets start on which an app's releases run.</summary>
    public static string ConfigPrefixOf(string app) => $"{app}.config-";

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        ReadyConditions.SetPending(document);
    }

    internal override void Check(ObjectCheck document)
    {
        document.ChildOrEmpty("metadata").Syntax("name", name => DatabaseSyntax.AppProblem(name) is null ? null
            : "must be at most 32 lowercase letters, digits and hyphens, starting with a letter");
        var spec = document.ChildOrEmpty("spec");
        spec.RequireSyntax("image", ImageProblem);
        spec.Syntax("patroniImage", ImageProblem);
        spec.Between("port", 0, ushort.MaxValue);
        spec.Between("runAsUser", 0, int.MaxValue);
        foreach (var field in (string[])["processes", "settings", "build", "request"])
        {
            if (!(spec.Value.At(field)?.ToJsonString().Length > FieldLengthMax)) continue;
            spec.InvalidAs(field, "{…}", $"must be at most {FieldLengthMax >> 10} KiB as JSON; shorten it");
        }

        CheckHosts(spec);
        CheckNames(spec, "processes", ProcessesMax);
        CheckNames(spec, "build", BuildEntriesMax);
        if (spec.Child("request") is { } request) CheckRequest(request, document.Text("metadata", "name"));
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var status = document.Object("status");
        return
        [
            Cell.Name(document),
            status.TextOrNull("phase") ?? AppPhase.Releasing,
            status.Number("release") is { } number ? $"v{number}" : Cell.None,
            Cell.Age(document, now),
            status.Text("message"),
        ];
    }

    private static void CheckHosts(ObjectCheck owner)
    {
        owner.AtMost("hosts", HostsMax);
        owner.Syntax("hosts", host => ObjectNames.Dns1123SubdomainProblem(host is ['*', '.', .. var rest] ? rest : host)
            is null ? null : "must be a host name in lowercase, such as shop.example.com");
    }

    private static void CheckNames(ObjectCheck spec, string field, int countMax)
    {
        spec.AtMost(field, countMax);
        foreach (var (name, _) in spec.Value.Object(field) ?? [])
        {
            if (name.Length <= ProcessNameLengthMax && ObjectNames.Dns1123LabelProblem(name) is null) continue;
            spec.Invalid((field, name), name,
                $"must be named with at most {ProcessNameLengthMax} lowercase letters, digits and hyphens");
        }
    }

    private static void CheckRequest(ObjectCheck request, string app)
    {
        request.RequireOneOf("action", AppAction.Abort, AppAction.Configure, AppAction.Deploy, AppAction.Prune,
            AppAction.Report, AppAction.Restart, AppAction.Rollback);
        request.Syntax("token", ObjectNames.Dns1123LabelProblem);
        request.Syntax("id", ObjectNames.Dns1123LabelProblem);
        request.AtMost("description", TextLengthMax);
        request.AtMost("failure", TextLengthMax);
        request.Between("timeoutSeconds", 1, TimeoutSecondsMax);
        request.Between("release", 1, int.MaxValue);
        request.Between("keep", 1, int.MaxValue);
        request.Syntax("secret", name => name.StartsWith(ConfigPrefixOf(app), StringComparison.Ordinal)
            ? ObjectNames.Dns1123SubdomainProblem(name) : $"must start with {ConfigPrefixOf(app)}");
        CheckHosts(request);
        var action = request.Text("action");
        if (action == AppAction.Prune) request.Require("keep");
        if (request.Has("variables")) request.Require("secret");
        foreach (var (field, owner) in RequestFields.Where(one => one.Action != action && request.Has(one.Field)))
        {
            request.Forbidden(field, $"only the action {owner} has this field; remove it");
        }
    }

    private static string? ImageProblem(string image) => image.Length is > 0 and <= 512 && !image.Any(char.IsWhiteSpace)
        ? null : "must be an image such as ghcr.io/team/shop:2";
}
