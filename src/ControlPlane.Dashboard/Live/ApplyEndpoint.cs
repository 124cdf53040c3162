using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Login;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Handles <c>POST /manifests?do=preview|apply&amp;namespace=NS&amp;shown=FINGERPRINT</c>, whose body is YAML or JSON.
/// Returns an <see cref="ApplyResponse"/> or a plain-text error.
/// </summary>
internal sealed class ApplyEndpoint(DashboardSources sources, IDashboardLogin login)
{
    private const int BytesMax = 3 * 1024 * 1024;

    private static readonly string[] ServerFields = ["uid", "resourceVersion", "generation", "creationTimestamp"];

    // A preview copies the cluster and runs the scheduler on it.
    private readonly SemaphoreSlim _previews = new(2, 2);

    public async Task ServeAsync(HttpContext context)
    {
        SecurityHeaders.Add(context);
        using var session = await DashboardSession.OpenAsync(context, login, sources);
        if (session is null) return;
        try
        {
            var isPreview = context.Request.Query["do"].ToString() switch
            {
                "preview" => true,
                "apply" => false,
                var other => throw ApiErrors.BadRequest($"do: \"{other}\" is not an action; use preview or apply"),
            };
            var @namespace = context.Request.Query["namespace"].ToString().Trim();
            var confirmed = isPreview ? null : context.Request.Query["shown"].ToString();
            var response = await RespondAsync(session.User, await ReadAsync(context),
                @namespace.Length > 0 ? @namespace : "default", confirmed, context.RequestAborted);
            context.Response.ContentType = "application/json";
            await context.Response.WriteAsync(JsonSerializer.Serialize(response, LiveJson.Default.ApplyResponse));
        }
        catch (ApiException rejection)
        {
            context.Response.StatusCode = rejection.Status.Code;
            context.Response.ContentType = "text/plain; charset=utf-8";
            await context.Response.WriteAsync(rejection.Message);
        }
    }

    private static async Task<byte[]> ReadAsync(HttpContext context)
    {
        using var content = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (await context.Request.Body.ReadAsync(buffer, context.RequestAborted) is > 0 and var count)
        {
            content.Write(buffer, 0, count);
            if (content.Length > BytesMax)
            {
                throw ApiErrors.TooLarge("the YAML is larger than 3 MiB; split it, or use: controlplane apply -f FILE");
            }
        }

        return content.ToArray();
    }

    /// <param name="confirmed">The fingerprint of the preview that the user has confirmed, or null for none.</param>
    private async Task<ApplyResponse> RespondAsync(
        IDashboardUser user, byte[] content, string @namespace, string? confirmed, CancellationToken cancellationToken)
    {
        var preview = await PreviewAsync(user, content, @namespace, cancellationToken);
        var fingerprint = FingerprintOf(preview);
        if (confirmed is "" && preview.Objects.All(result => result.Outcome != "rejected"))
        {
            throw ApiErrors.BadRequest("Nothing was applied without a preview. Copy your YAML, and reload this page.");
        }

        var isPreview = confirmed != fingerprint;
        var report =
            isPreview ? preview : await user.Manifests.ApplyAsync(content, @namespace, false, cancellationToken);
        return new([.. report.Objects.Select(result => ToJson(result, isPreview))], report.PlacementError,
            isPreview ? fingerprint : null);
    }

    private async Task<ManifestReport> PreviewAsync(
        IDashboardUser user, byte[] content, string @namespace, CancellationToken cancellationToken)
    {
        await _previews.WaitAsync(cancellationToken);
        try
        {
            return await user.Manifests.ApplyAsync(content, @namespace, true, cancellationToken);
        }
        finally
        {
            _previews.Release();
        }
    }

    // Covers what would be overwritten. A new line may have an allocated value, which differs in each dry run.
    private string FingerprintOf(ManifestReport preview)
    {
        var parts = preview.Objects.SelectMany(result =>
        {
            var lines = result.Before is null ? [] : DiffOf(result)?.Split('\n') ?? [];
            var version = result.Before?.Resource == Secret.Resource ? result.Before.ResourceVersion : 0;
            return lines.Where(line => line.StartsWith('-'))
                .Append($"{result.Outcome} {result.Before?.Uid} {version} {lines.Count(line => line.StartsWith('+'))}");
        });
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', parts))), 0, 8);
    }

    private AppliedObject ToJson(ManifestResult result, bool isPreview) => new(
        result.Label, result.After?.Namespace, result.Outcome, [.. result.Messages.Select(PatchError.Shorten)],
        (isPreview ? result.Before : result.After) is { } stored ? ObjectAddresses.Of(stored.Key) : null,
        isPreview ? DiffOf(result) : null, result.Placement);

    private string? DiffOf(ManifestResult result)
    {
        if (result.After is null || result.Outcome == "unchanged") return null;
        var after = YamlOf(result.After, result.Before);
        if (result.Before is null) return string.Join('\n', after.Split('\n').Select(line => $"+ {line}"));
        return LineDiff.Between(YamlOf(result.Before), after) is { Length: > 0 } diff ? diff.TrimEnd()
            : "Only the record of the last applied configuration would change.";
    }

    private string YamlOf(ResourceObject item, ResourceObject? earlier = null)
    {
        var document = DisplayDocument.Of(item, earlier);
        document.Remove("status");
        foreach (var field in ServerFields) document.Metadata().Remove(field);
        if (document.Object("metadata", "annotations") is { Count: 0 }) document.Metadata().Remove("annotations");
        return sources.ToYaml(document).TrimEnd('\n');
    }
}

/// <inheritdoc cref="ManifestReport"/>
/// <param name="Shown">Identifies a preview, for its confirmation. Null if the objects were applied.</param>
internal sealed record ApplyResponse(IReadOnlyList<AppliedObject> Objects, string? PlacementError, string? Shown);

/// <summary>A <see cref="ManifestResult"/> for the page.</summary>
/// <param name="Address">The object's page, if it exists.</param>
internal sealed record AppliedObject(
    string Label, string? Namespace, string Outcome, IReadOnlyList<string> Messages, string? Address, string? Diff,
    string? Placement);
