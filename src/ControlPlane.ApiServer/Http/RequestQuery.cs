using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Parses and validates query parameters.</summary>
internal static class RequestQuery
{
    private const string OptionsGroup = "meta.k8s.io";

    /// <summary>
    /// Parses a boolean as Kubernetes does: true if present and neither "0" nor "false" (case-insensitive).
    /// </summary>
    public static bool Flag(this HttpRequest request, string name) =>
        request.Query.TryGetValue(name, out var values) && values[0] != "0"
            && !string.Equals(values[0], "false", StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns a parameter's first value, as Kubernetes does, or "" if it is absent.</summary>
    public static string Text(this HttpRequest request, string name) =>
        request.Query.TryGetValue(name, out var values) ? values[0] ?? "" : "";

    /// <exception cref="ApiException">400 if the value is not an integer.</exception>
    public static long? Number(this HttpRequest request, string name)
    {
        var text = request.Text(name);
        if (text.Length == 0) return null;
        return long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw ApiErrors.BadRequest($"strconv.ParseInt: parsing \"{text}\": invalid syntax");
    }

    /// <summary>Parses <c>resourceVersion</c>. Returns null if it is absent.</summary>
    /// <exception cref="ApiException">500, as in Kubernetes, if it is not a number.</exception>
    public static long? Revision(this HttpRequest request)
    {
        var text = request.Text("resourceVersion");
        if (text.Length == 0) return null;
        return RevisionNumber.TryParse(text, out var revision)
            ? revision
            : throw ApiErrors.NoRevision(text);
    }

    /// <summary>Returns the consistency that a get requests.</summary>
    public static Freshness FreshnessOfGet(this HttpRequest request) => request.Revision() switch
    {
        null => Freshness.Consistent,
        0 => Freshness.Any,
        { } revision => Freshness.NotOlderThan(revision),
    };

    /// <summary>Returns the consistency that a list requests.</summary>
    /// <exception cref="ApiException">422 for an invalid combination of parameters.</exception>
    public static Freshness FreshnessOfList(this HttpRequest request)
    {
        var match = request.Text("resourceVersionMatch");
        var version = request.Text("resourceVersion");
        var isContinued = request.Text("continue").Length > 0;
        var errors = new FieldErrors();
        if (request.Text("sendInitialEvents").Length > 0)
        {
            errors.Forbidden("sendInitialEvents", "sendInitialEvents is forbidden for list");
        }

        if (match.Length > 0)
        {
            if (version.Length == 0)
            {
                errors.Forbidden(
                    "resourceVersionMatch", "resourceVersionMatch is forbidden unless resourceVersion is provided");
            }

            if (isContinued)
            {
                errors.Forbidden("resourceVersionMatch", "resourceVersionMatch is forbidden when continue is provided");
            }

            if (match is not ("Exact" or "NotOlderThan"))
            {
                errors.NotSupported("resourceVersionMatch", match, "Exact", "NotOlderThan", "");
            }

            if (match == "Exact" && version == "0")
            {
                errors.Forbidden(
                    "resourceVersionMatch", "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"");
            }
        }

        ThrowIfAny(errors, "ListOptions");
        if (isContinued && version.Length > 0 && version != "0")
        {
            throw ApiErrors.BadRequest("specifying resource version is not allowed when using continue");
        }

        return request.Revision() switch
        {
            null => Freshness.Consistent,
            0 => Freshness.Any,
            { } revision when match == "Exact" => Freshness.Exactly(revision),
            { } revision => Freshness.NotOlderThan(revision),
        };
    }

    /// <exception cref="ApiException">422 for an invalid combination of parameters.</exception>
    public static void ValidateWatch(this HttpRequest request)
    {
        var match = request.Text("resourceVersionMatch");
        var errors = new FieldErrors();
        if (request.Text("sendInitialEvents").Length == 0)
        {
            if (match.Length > 0)
            {
                errors.Forbidden(
                    "resourceVersionMatch",
                    "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided");
            }
        }
        else if (match != "NotOlderThan")
        {
            errors.Forbidden(
                "resourceVersionMatch", "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan");
            if (match.Length > 0) errors.NotSupported("resourceVersionMatch", match, "NotOlderThan");
        }

        // Kubernetes reports this error on resourceVersionMatch, although the offending field is continue.
        if (request.Text("continue").Length > 0)
        {
            errors.Forbidden("resourceVersionMatch", "resourceVersionMatch is forbidden when continue is provided");
        }

        ThrowIfAny(errors, "ListOptions");
    }

    /// <summary>Returns whether the write is a dry run.</summary>
    /// <param name="optionsKind">The kind named in errors, such as <c>CreateOptions</c>.</param>
    public static bool DryRun(this HttpRequest request, string optionsKind)
    {
        if (!request.Query.TryGetValue("dryRun", out var values) || values.Count == 0 || values.ToString().Length == 0)
        {
            return false;
        }

        if (values.All(value => value == "All")) return true;
        var errors = new FieldErrors();
        errors.NotSupported("dryRun", string.Join(",", values.AsEnumerable()), "All");
        throw ApiErrors.Invalid(new GroupVersionKind(OptionsGroup, "v1", optionsKind), "", errors);
    }

    /// <summary>Parses the options of a write.</summary>
    public static WriteRequest WriteRequest(
        this HttpRequest request, Caller caller, string optionsKind, IReadOnlyList<string> duplicateKeys)
    {
        var dryRun = request.DryRun(optionsKind);
        var text = request.Text("fieldValidation");
        var validation = text switch
        {
            "" or "Warn" => FieldValidation.Warn,
            "Strict" => FieldValidation.Strict,
            "Ignore" => FieldValidation.Ignore,
            _ => (FieldValidation?)null,
        };
        if (validation is null)
        {
            var errors = new FieldErrors();
            errors.NotSupported("fieldValidation", text, "Ignore", "Strict", "Warn");
            throw ApiErrors.Invalid(new GroupVersionKind(OptionsGroup, "v1", optionsKind), "", errors);
        }

        var manager = request.Text("fieldManager");
        if (!FieldManager.IsValidName(manager))
        {
            var errors = new FieldErrors();
            errors.Invalid("fieldManager", Fields.Show(Excerpt.Of(manager, FieldManager.NameSizeBytesMax)),
                $"must be at most {FieldManager.NameSizeBytesMax} bytes of printable characters");
            ThrowIfAny(errors, optionsKind);
        }

        return new WriteRequest(caller, validation.Value, dryRun, [], manager.Length == 0 ? null : manager)
        {
            DuplicateKeys = duplicateKeys,
            NamesValidation = text.Length > 0,
            OwnerVersion = request.Number("ownerVersion"),
            UserAgent = request.Headers.UserAgent.ToString(),
        };
    }

    /// <summary>Parses the options of a patch.</summary>
    public static WriteRequest PatchRequest(
        this HttpRequest request, Caller caller, PatchKind kind, IReadOnlyList<string> duplicateKeys)
    {
        var options = request.WriteRequest(caller, "PatchOptions", duplicateKeys);
        if (!request.Flag("force")) return options;
        var errors = new FieldErrors();
        if (kind != PatchKind.Apply) errors.Forbidden("force", "may not be specified for non-apply patch");
        ThrowIfAny(errors, "PatchOptions");
        return options with { Force = true };
    }

    /// <summary>Parses <c>DeleteOptions</c> from the body, falling back to the query.</summary>
    /// <exception cref="ApiException">422 for unknown or conflicting options.</exception>
    public static DeleteRequest DeleteRequest(this HttpRequest request, Caller caller, JsonObject? body)
    {
        var errors = new FieldErrors();
        var text = body.Text("propagationPolicy") is { Length: > 0 } named ? named : request.Text("propagationPolicy");
        var orphan = body?["orphanDependents"] is { } flag ? flag.ToString() : request.Text("orphanDependents");
        if (text.Length > 0 && orphan.Length > 0)
        {
            errors.Invalid(
                "propagationPolicy", $"\"{text}\"", "orphanDependents and deletionPropagation cannot be both set");
        }
        else if (text is not ("" or "Foreground" or "Background" or "Orphan"))
        {
            errors.NotSupported("propagationPolicy", text, "Foreground", "Background", "Orphan", "nil");
        }

        ThrowIfAny(errors, "DeleteOptions");

        DeletePropagation? propagation = (text, orphan) switch
        {
            ("Foreground", _) => DeletePropagation.Foreground,
            ("Background", _) => DeletePropagation.Background,
            ("Orphan", _) => DeletePropagation.Orphan,
            (_, "true" or "True" or "1") => DeletePropagation.Orphan,
            (_, { Length: > 0 }) => DeletePropagation.Background,
            _ => null,
        };
        var preconditions = body.Object("preconditions");
        var isDryRun = body.Texts("dryRun") is [var only] ? only == "All" : request.DryRun("DeleteOptions");
        return new DeleteRequest(
            caller,
            propagation,
            body.Number("gracePeriodSeconds") ?? request.Number("gracePeriodSeconds"),
            preconditions.Text("uid") is { Length: > 0 } uid ? uid : null,
            preconditions.Text("resourceVersion") is { Length: > 0 } version ? version : null,
            isDryRun,
            []);
    }

    private static void ThrowIfAny(FieldErrors errors, string optionsKind)
    {
        if (errors.Any) throw ApiErrors.Invalid(new GroupVersionKind(OptionsGroup, "v1", optionsKind), "", errors);
    }
}
