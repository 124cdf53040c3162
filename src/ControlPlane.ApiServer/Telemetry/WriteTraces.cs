using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Telemetry;

/// <summary>Traces the stages of a write, and passes the trace on in the written object (ADR 114).</summary>
internal static class WriteTraces
{
    // The annotation is added after validation, so it must leave the object below the limit of 256 KiB.
    private const int AnnotationLengthMax = 80_000;

    // The Kubernetes provider of Terraform and OpenTofu reports any annotation that it did not write as drift.
    private const string TerraformManager = "HashiCorp";

    public static readonly ActivitySource Source = new("ControlPlane.ApiServer");

    /// <summary>Starts a child of the current span. Returns null outside a sampled trace.</summary>
    public static Activity? Start(string name) =>
        Source.HasListeners() && Activity.Current is { Recorded: true } ? Source.StartActivity(name) : null;

    /// <summary>Annotates an object if its generation changes, so that a no-op write remains one.</summary>
    /// <param name="existing">Null for a new object.</param>
    public static void Annotate(JsonObject document, JsonObject? existing, TimeProvider time)
    {
        if (!Source.HasListeners() || Activity.Current is not { Recorded: true } span
            || document.Number("metadata", "generation") == existing.Number("metadata", "generation")
            || document.At("metadata", "annotations")?.ToJsonString().Length > AnnotationLengthMax
            || document.Items("metadata", "managedFields").Any(entry => entry.Text("manager") == TerraformManager))
        {
            return;
        }

        document.Metadata().ObjectOrNew("annotations")[TraceAnnotation.Name] =
            TraceAnnotation.Format((span.Parent ?? span).Id!, time.GetUtcNow());
    }
}
