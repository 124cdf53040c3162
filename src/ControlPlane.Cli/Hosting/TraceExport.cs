using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace ControlPlane.Cli.Hosting;

/// <summary>Exports spans over OTLP, as the standard <c>OTEL_*</c> variables configure it.</summary>
internal static class TraceExport
{
    /// <summary>Whether the collector's URL is <c>https</c>.</summary>
    public static bool UsesTls => Uri.TryCreate(Endpoint, UriKind.Absolute, out var url) && url.Scheme == "https";

    private static string? Endpoint =>
        Read("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") ?? Read("OTEL_EXPORTER_OTLP_ENDPOINT");

    /// <summary>Returns null unless a variable enables tracing. Disposing the result flushes the spans.</summary>
    public static IDisposable? Start(string service, ILogger log)
    {
        var endpoint = Endpoint;
        var exporter = Read("OTEL_TRACES_EXPORTER") ?? (endpoint is null ? "none" : "otlp");
        if (exporter == "none") return null;
        // These variables may be meant for other programs on the host, so they do not prevent the start.
        if (exporter == "otlp" && (endpoint is null
            || (Uri.TryCreate(endpoint, UriKind.Absolute, out var url) && url.Scheme is "http" or "https")))
        {
            return StartExporter(service);
        }

        log.LogWarning("tracing is off: OTEL_TRACES_EXPORTER ({Exporter}) must be otlp, and OTEL_EXPORTER_OTLP_ENDPOINT"
            + " ({Endpoint}) a URL such as http://collector:4317", exporter, endpoint);
        return null;
    }

    private static string? Read(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    // A separate method, so that the exporter is loaded only if it is used.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static IDisposable StartExporter(string service) => OpenTelemetrySdk.Create(sdk => sdk
        .ConfigureResource(resource =>
            resource.AddService(service, serviceVersion: Product.Version).AddEnvironmentVariableDetector())
        .WithTracing(tracing => tracing.AddSource("ControlPlane.*").AddOtlpExporter(ApplyTraceVariables)));

    // AddOtlpExporter reads only the general variables. UseOtlpExporter reads these too, but exports every signal.
    private static void ApplyTraceVariables(OtlpExporterOptions options)
    {
        const string Prefix = "OTEL_EXPORTER_OTLP_TRACES_";
        if (Read($"{Prefix}PROTOCOL") is { } protocol)
        {
            options.Protocol = protocol == "grpc" ? OtlpExportProtocol.Grpc : OtlpExportProtocol.HttpProtobuf;
        }

        if (Read($"{Prefix}ENDPOINT") is { } endpoint) options.Endpoint = new(endpoint);
        if (Read($"{Prefix}HEADERS") is { } headers) options.Headers = headers;
        if (int.TryParse(Read($"{Prefix}TIMEOUT"), out var milliseconds)) options.TimeoutMilliseconds = milliseconds;
    }
}
