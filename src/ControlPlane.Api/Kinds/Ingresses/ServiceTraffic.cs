using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Leases;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>
/// The requests that the ingress proxies have sent to one Service in the last <see cref="Window"/>. Each proxy
/// publishes its counts on its Lease, and readers add them up.
/// </summary>
/// <param name="Errors">The responses with a status of 500 or more, including the proxy's own.</param>
/// <param name="MedianMilliseconds">Estimated from a histogram. Null without a request that was not upgraded.</param>
internal sealed record ServiceTraffic(long Requests, long Errors, long? MedianMilliseconds, long? P95Milliseconds)
{
    /// <summary>The route, with <c>namespace</c> and <c>service</c>. It needs the permission to get that.</summary>
    public const string Path = "/controlplane/v1/service-traffic";

    /// <summary>The Lease annotation: the Unix time, then a line for each Service with its UID and counts.</summary>
    public const string Annotation = "controlplane.dev/ingress-traffic";

    /// <summary>On an app's Service, <c>true</c> has the proxies log every request.</summary>
    public const string RequestLogAnnotation = "controlplane.dev/request-log";

    /// <summary>The positions in a row of counts. The histogram's buckets follow these two.</summary>
    public const int RequestsIndex = 0, ErrorsIndex = 1, FirstBucketIndex = 2;

    public static readonly TimeSpan Window = TimeSpan.FromMinutes(5);

    /// <summary>The upper bounds of the buckets. The last one also takes all slower requests.</summary>
    public static readonly ImmutableArray<int> BoundsMilliseconds =
        [1, 2, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000, 60_000];

    public static int RowLength => FirstBucketIndex + BoundsMilliseconds.Length;

    /// <summary>Returns the value of <see cref="Annotation"/>.</summary>
    public static string Format(DateTimeOffset now, IEnumerable<KeyValuePair<string, long[]>> rows) => string.Join(
        '\n', rows.Select(row => $"{row.Key} {string.Join(' ', row.Value)}").Prepend($"{now.ToUnixTimeSeconds()}"));

    /// <param name="leases">Those of the proxies' namespace.</param>
    /// <returns>Null if no proxy publishes its counts.</returns>
    public static ServiceTraffic? Of(string serviceUid, IEnumerable<Lease> leases, DateTimeOffset now)
    {
        if (Sum(leases, now, $"{serviceUid} ") is not { } sums) return null;
        return OfRow(sums.GetValueOrDefault(serviceUid) ?? new long[RowLength]);
    }

    /// <summary>Returns the traffic of every Service that has some, by UID.</summary>
    public static Dictionary<string, ServiceTraffic> OfAll(IEnumerable<Lease> leases, DateTimeOffset now) =>
        (Sum(leases, now, "") ?? []).ToDictionary(pair => pair.Key, pair => OfRow(pair.Value));

    /// <param name="row">Has <see cref="RowLength"/> counts.</param>
    public static ServiceTraffic OfRow(long[] row)
    {
        var buckets = row[FirstBucketIndex..];
        return new(row[RequestsIndex], row[ErrorsIndex], Quantile(buckets, 0.5), Quantile(buckets, 0.95));
    }

    public static ServiceTraffic? Of(JsonNode? json) => json.Number("requests") is not { } requests ? null
        : new(requests, json.Number("errors") ?? 0, json.Number("medianMilliseconds"), json.Number("p95Milliseconds"));

    public JsonObject ToJson() => new()
    {
        ["windowSeconds"] = (long)Window.TotalSeconds,
        ["requests"] = Requests,
        ["errors"] = Errors,
        ["medianMilliseconds"] = MedianMilliseconds,
        ["p95Milliseconds"] = P95Milliseconds,
    };

    /// <summary>Returns the labels and values that the CLI and the dashboard show.</summary>
    public (string Label, string Value)[] Describe()
    {
        var culture = CultureInfo.InvariantCulture;
        return
        [
            ("Requests", string.Create(culture, $"{Requests} in {Window.TotalMinutes} min")),
            ("Errors", Errors == 0 ? "0" : string.Create(culture, $"{Errors} ({100.0 * Errors / Requests:0.#}%)")),
            ("Latency", P95Milliseconds is null ? "-" : $"{MedianMilliseconds} ms median, {P95Milliseconds} ms p95"),
        ];
    }

    private static Dictionary<string, long[]>? Sum(IEnumerable<Lease> leases, DateTimeOffset now, string prefix)
    {
        Dictionary<string, long[]>? sums = null;
        foreach (var lease in leases)
        {
            if (!BuiltInIngress.IsProxyObject(lease.Metadata.Namespace, lease.Metadata.Name)) continue;
            if (lease.Metadata.Annotations?.GetValueOrDefault(Annotation)?.Split('\n') is not { } lines) continue;
            sums ??= [];

            // The proxy of a lost node leaves its last report behind.
            if (now.ToUnixTimeSeconds() - CountOf(lines[0]) > Window.TotalSeconds) continue;
            foreach (var line in lines.Skip(1).Where(line => line.StartsWith(prefix, StringComparison.Ordinal)))
            {
                var fields = line.Split(' ');
                if (!sums.TryGetValue(fields[0], out var sum)) sums[fields[0]] = sum = new long[RowLength];
                foreach (var (index, count) in fields.Skip(1).Take(RowLength).Index()) sum[index] += CountOf(count);
            }
        }

        return sums;
    }

    private static long CountOf(string text) => uint.TryParse(text, out var count) ? count : 0;

    // Interpolates within the bucket, as Prometheus' histogram_quantile does.
    private static long? Quantile(long[] buckets, double share)
    {
        var rank = buckets.Sum() * share;
        for (var index = 0; index < buckets.Length && rank > 0; rank -= buckets[index++])
        {
            if (rank > buckets[index]) continue;
            var lower = index == 0 ? 0 : BoundsMilliseconds[index - 1];
            return (long)Math.Ceiling(lower + (BoundsMilliseconds[index] - lower) * rank / buckets[index]);
        }

        return null;
    }
}
