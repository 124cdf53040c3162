using System.Collections.Immutable;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Applying;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.Planning;
using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Server.Hosting;

/// <summary>Runs <c>controlplane apply</c> and <c>controlplane plan</c> in the server, as one user.</summary>
internal sealed partial class DashboardApplier(ApiServerHost api, Caller caller) : IManifestApplier
{
    private const int ObjectsMax = 500;

    public async Task<ManifestReport> ApplyAsync(
        ReadOnlyMemory<byte> content, string defaultNamespace, bool isDryRun, CancellationToken cancellationToken)
    {
        var manifests = Parse(content);
        var warnings = new List<string>();
        var client = api.Client.For(caller).WarningTo(warnings);
        var applier = new Applier(client, ServedAsync, defaultNamespace) { Mode = new(FieldManager: "dashboard") };
        // The copy affects only objects that the user may create, as the originals do in a server-side dry run.
        await using var dryRun = new DryRun(client, ServedAsync, defaultNamespace)
        {
            Mode = applier.Mode,
            CopySource = api.Client,
            AuthorizeCreate = key => Require(AccessRequest.For("create", key.Resource, key.Namespace)),
        };
        var results = new List<ManifestResult>();
        foreach (var manifest in await OrderAsync(client, manifests, defaultNamespace, cancellationToken))
        {
            warnings.Clear();
            var label = $"{manifest.Kind.Kind.ToLowerInvariant()}/{manifest.Name}";
            try
            {
                RequireStoredKind(manifest);
                var applied = isDryRun ? await dryRun.ApplyAsync(manifest, cancellationToken)
                    : await applier.ApplyAsync(manifest, cancellationToken);
                results.Add(applied is null
                    ? new(label, "created", ["It depends on another object of this YAML, and is validated on apply."])
                    : new(ObjectLabel.Of(applied.Object), applied.Outcome, [.. warnings.Distinct()])
                    {
                        After = applied.Object,
                        Before = applied.Before,
                    });
            }
            catch (Exception rejection) when (rejection is ApiException or ManifestException)
            {
                results.Add(new(label, "rejected", [WithLine(rejection.Message)]));
            }
        }

        return isDryRun ? await PlanAsync(results, dryRun, cancellationToken) : new(results, null);
    }

    private static async Task<List<ManifestItem>> OrderAsync(
        IResourceClient client, IReadOnlyList<ManifestItem> manifests, string @namespace, CancellationToken stop)
    {
        try
        {
            return await ApplyOrder.OfAsync(client, manifests, @namespace, stop);
        }
        catch (ManifestException duplicate)
        {
            throw ApiErrors.BadRequest(WithLine(duplicate.Message).Replace(" at line:", " at line "));
        }
    }

    private static IReadOnlyList<ManifestItem> Parse(ReadOnlyMemory<byte> content)
    {
        try
        {
            var manifests = Manifests.Parse(WithoutFence(content.Span), "line");
            return manifests.Count switch
            {
                0 => throw ApiErrors.BadRequest("the YAML has no objects; an object begins with apiVersion: and kind:"),
                > ObjectsMax => throw ApiErrors.BadRequest($"the YAML has {manifests.Count} objects, and this page "
                    + $"accepts {ObjectsMax}; split it, or use: controlplane apply -f FILE"),
                _ => manifests,
            };
        }
        catch (ManifestException malformed)
        {
            throw ApiErrors.BadRequest(WithLine(malformed.Message));
        }
    }

    // YAML that is copied from a chat or a README often includes its Markdown fence. Line numbers stay the same.
    private static ReadOnlySpan<byte> WithoutFence(ReadOnlySpan<byte> content)
    {
        var trimmed = content[Ascii.Trim(content)];
        if (!trimmed.StartsWith("```"u8) || !trimmed.EndsWith("\n```"u8)) return content;
        var start = content.IndexOf("```"u8);
        var body = content[start..(content.LastIndexOf("\n```"u8) + 1)];
        return (byte[])[.. content[..start], .. body[body.IndexOf((byte)'\n')..]];
    }

    // Messages start with FILE:LINE:COLUMN, and pasted text has no file.
    private static string WithLine(string message) => Location().Replace(message, place =>
        $"line {place.Groups[1]}{(place.Groups[2].Success ? $", column {place.Groups[2]}" : "")}");

    [GeneratedRegex(@"^line:(\d+)(?::(\d+))?")]
    private static partial Regex Location();

    // The HTTP layer serves reviews, bindings and metrics itself, so the in-process client must not store them.
    private void RequireStoredKind(ManifestItem manifest)
    {
        if (!api.Kinds.TryFind(manifest.Kind, out var resource)
            || (resource.Verbs.Contains("create") && resource.Verbs.Contains("patch")))
        {
            return;
        }

        throw ApiErrors.BadRequest(
            $"{manifest.Location}: objects of kind {manifest.Kind.Kind} are not stored, and cannot be applied");
    }

    private async Task<ManifestReport> PlanAsync(
        List<ManifestResult> results, DryRun dryRun, CancellationToken cancellationToken)
    {
        var admitted = results.Select(result => result.After).OfType<ResourceObject>().ToList();
        if (!admitted.Exists(ManifestPlanner.RunsPods)) return new(results, null);
        var hidden = PlacementPlanner.Kinds.Where(kind => !PlacementPlanner.IsOptional(kind)
            && !api.Authorizer.Allows(caller, AccessRequest.For("list", kind, null))).ToList();
        if (hidden.Count > 0)
        {
            return new(results, "it needs permission to list, in the whole cluster, "
                + string.Join(", ", hidden.Select(kind => kind.Plural)));
        }

        try
        {
            var plans = (await ManifestPlanner.PlanAsync(api.Client.For(caller), dryRun, admitted, cancellationToken))
                .ToDictionary(plan => plan.Key);
            return new(results.ConvertAll(result =>
                result.After is { } item && plans.TryGetValue(item.Key, out var plan)
                    ? result with { Placement = PlacementOf(plan) } : result), null);
        }
        catch (Exception rejection) when (rejection is ApiException or UserException)
        {
            return new(results, rejection.Message);
        }
    }

    // Without the heading and its indentation.
    private static string PlacementOf(ObjectPlan plan) =>
        string.Join('\n', PlanFormatter.LinesOf(plan).Skip(1).Select(line => line[2..]));

    private void Require(AccessRequest request)
    {
        if (!api.Authorizer.Allows(caller, request)) throw Denials.Of(caller, request);
    }

    private Task<ImmutableArray<ResourceDescriptor>> ServedAsync(CancellationToken cancellationToken) =>
        Task.FromResult<ImmutableArray<ResourceDescriptor>>([.. api.Kinds.All]);
}
