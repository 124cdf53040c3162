using System.Diagnostics.Metrics;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;

namespace ControlPlane.ApiServer.Telemetry;

/// <summary>A set of instruments, served in Prometheus' formats by the OpenTelemetry exporter (ADR 114).</summary>
public sealed partial class MetricsPage : IDisposable
{
    // The SDK preallocates this many series per labeled instrument, and merges further ones into an overflow series.
    private const int SeriesCountMax = 1000;

    private static readonly double[] BucketSeconds =
        [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 15, 60];

    private static readonly KeyValuePair<string, object?>[] Unlabeled = [new("labels", "none")];
    private static readonly ServiceProvider NoServices = new ServiceCollection().BuildServiceProvider();
    private static long _lastId;

    private readonly MeterProvider _provider;
    private readonly Lazy<RequestDelegate> _serve;

    /// <param name="sharedMeters">The names of process-wide meters to include.</param>
    internal MetricsPage(params string[] sharedMeters)
    {
        _provider = Sdk.CreateMeterProviderBuilder().AddMeter([Meter.Name, .. sharedMeters]).AddView(ViewOf)
            .ConfigureServices(services => services.AddSingleton<IConfiguration>(
                // OTEL_* variables configure tracing. OTEL_SDK_DISABLED must not remove a released route.
                new ConfigurationBuilder().Build()))
            .AddPrometheusExporter(options =>
            {
                options.ScopeInfoEnabled = false;
                options.TargetInfoEnabled = false;
                options.ScrapeResponseCacheDurationMilliseconds = 0;
            }).Build();
        _serve = new(() => new ApplicationBuilder(NoServices)
            .UseOpenTelemetryPrometheusScrapingEndpoint(_provider, _ => true, null, null, null).Build());
    }

    // The SDK selects meters by name, and a process has several pages.
    internal Meter Meter { get; } = new($"ControlPlane.Page{Interlocked.Increment(ref _lastId)}");

    /// <summary>Adds a metric without labels, which is read at each scrape.</summary>
    /// <param name="read">Returns null to omit the metric.</param>
    public void Add(string name, string help, Func<double?> read, bool isCounter = false) =>
        Observe(name, help, () => read() is { } value ? [new Measurement<double>(value)] : [], isCounter, Unlabeled);

    /// <summary>Adds a metric with one label, which is read at each scrape.</summary>
    public void Add(string name, string help, string label, Func<IEnumerable<(string Label, double Value)>> read,
        bool isCounter = false) =>
        Observe(name, help, () => read().Select(series =>
            new Measurement<double>(series.Value, new KeyValuePair<string, object?>(label, series.Label))), isCounter);

    /// <summary>Adds the failure counts of a process's background tasks.</summary>
    internal void AddTaskFailures(IReadOnlyDictionary<string, long> counts) => Add(
        "controlplane_task_failures_total", "Unexpected failures of background tasks.", "task",
        () => counts.Select(task => (task.Key, (double)task.Value)), isCounter: true);

    public async Task ServeAsync(HttpContext http)
    {
        // The exporter writes `name{} 1`. That is valid, but scripts expect the usual `name 1`.
        using var page = new MemoryStream();
        var inner = new DefaultHttpContext { RequestAborted = http.RequestAborted, Response = { Body = page } };
        inner.Request.Method = HttpMethods.Get;
        inner.Request.Headers.Accept = http.Request.Headers.Accept;
        await _serve.Value(inner);
        await inner.Response.CompleteAsync();
        http.Response.StatusCode = inner.Response.StatusCode;
        http.Response.ContentType = inner.Response.ContentType;
        await http.Response.WriteAsync(
            EmptyLabels().Replace(Encoding.UTF8.GetString(page.ToArray()), "$1"), http.RequestAborted);
    }

    public void Dispose()
    {
        Meter.Dispose();
        _provider.Dispose();
    }

    internal void Observe(string name, string help, Func<IEnumerable<Measurement<double>>> read,
        bool isCounter = false, KeyValuePair<string, object?>[]? tags = null)
    {
        if (isCounter) Meter.CreateObservableCounter(name, read, null, help, tags ?? []);
        else Meter.CreateObservableGauge(name, read, null, help, tags ?? []);
    }

    [GeneratedRegex(@"^(\w+)\{\}", RegexOptions.Multiline)]
    private static partial Regex EmptyLabels();

    private static MetricStreamConfiguration ViewOf(Instrument instrument)
    {
        var view = instrument is Histogram<double>
            ? new ExplicitBucketHistogramConfiguration { Boundaries = BucketSeconds, RecordMinMax = false }
            : new MetricStreamConfiguration();
        view.CardinalityLimit = instrument.Tags?.SequenceEqual(Unlabeled) == true ? 1 : SeriesCountMax;
        return view;
    }
}
