using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Events;

/// <summary>
/// Validates Events. <c>events.k8s.io/v1</c> is strict, while <c>v1</c> accepts what old clients send.
/// </summary>
internal static class EventValidation
{
    public static void Validate(ObjectCheck @event)
    {
        var isStrict = IsStrict(@event);
        var subject = @event.ChildOrEmpty(isStrict ? "regarding" : "involvedObject");
        var own = @event.Text("metadata", "namespace");
        var about = subject.Text("namespace");
        // Events about cluster-scoped objects are stored in "default".
        var matchesLegacy = about.Length > 0 ? about == own : own is "" or "default";
        var matches = @event.Has("eventTime") ? about.Length > 0 || own is "default" or "kube-system" : matchesLegacy;
        if (!matches) subject.Invalid("namespace", about, "does not match event.namespace");
        if (!@event.Has("eventTime")) return;
        @event.RequireSyntax(isStrict ? "reportingController" : "reportingComponent", ObjectNames.QualifiedNameProblem);
        foreach (var field in (ReadOnlySpan<string>)["reportingInstance", "action", "reason"])
        {
            if (@event.Require(field)) @event.AtMost(field, 128);
        }

        @event.AtMost(isStrict ? "note" : "message", 1024);
        if (!isStrict || @event.Child("series") is not { } series) return;
        series.Between("count", 2, int.MaxValue);
        series.Require("lastObservedTime");
    }

    public static void ValidateCreate(ObjectCheck @event)
    {
        if (!IsStrict(@event)) return;
        @event.ChildOrEmpty("metadata").Syntax("name", ObjectNames.Dns1123SubdomainProblem);
        @event.Require("eventTime", "type");
        @event.OneOf("type", "Normal", "Warning");
        foreach (var field in (ReadOnlySpan<string>)
            ["deprecatedFirstTimestamp", "deprecatedLastTimestamp", "deprecatedCount"])
        {
            if (@event.Has(field)) @event.Invalid(field, "needs to be unset");
        }

        if (@event.Count("deprecatedSource") > 0) @event.Invalid("deprecatedSource", "needs to be unset");
    }

    public static void ValidateUpdate(ObjectCheck @event, JsonObject existing)
    {
        if (!IsStrict(@event)) return;
        @event.Immutable(existing, "regarding", "related", "reason", "note", "action", "type", "eventTime",
            "reportingController", "reportingInstance", "deprecatedSource", "deprecatedCount",
            "deprecatedFirstTimestamp", "deprecatedLastTimestamp");
    }

    private static bool IsStrict(ObjectCheck @event) => @event.Text("apiVersion") == "events.k8s.io/v1";
}
