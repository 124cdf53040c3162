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

    /// <summary>A visitor who leaves after this time without a response has given up, rather than canceled.</summary>
    public static readonly TimeSpan LongWait = TimeSpan.FromSeconds(2);

    public static readonly TimeSpan Window = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The upper bounds of the buckets: the powers of √2, up to 12 minutes. The last also takes all slower requests.
    /// </summary>
    public static readonly ImmutableArray<int> BoundsMilliseconds =
        [.. Enumerable.Range(0, 40).Select(step => (int)Math.Round(Math.Pow(2, step / 2.0))).Distinct()];

    // The middles of the buckets in the rows that releases up to 0.7 have stored.
    private static readonly int[] CoarseMilliseconds =
        [1, 2, 4, 8, 18, 38, 75, 175, 375, 750, 1750, 3750, 7500, 20_000, 45_000];

    /// <summary>The position of <see cref="Abandoned"/>, after the buckets.</summary>
    public static int AbandonedIndex => FirstBucketIndex + BoundsMilliseconds.Length;

    public static int RowLength => AbandonedIndex + 1;

    /// <summary>The requests whose visitor left after a <see cref="LongWait"/>, without long polls.</summary>
    public long Abandoned { get; init; }

    /// <summary>Returns the position of a latency's bucket in a row.</summary>
    public static int IndexOf(double milliseconds)
    {
        var bounds = BoundsMilliseconds;
        var bucket = 0;
        while (bucket < bounds.Length - 1 && milliseconds > bounds[bucket]) bucket++;
        return FirstBucketIndex + bucket;
    }

    /// <summary>Converts a row that a release up to 0.7 has stored.</summary>
    public static long[] FromCoarse(long[] coarse)
    {
        var row = new long[RowLength];
        foreach (var (index, count) in coarse.Take(FirstBucketIndex + CoarseMilliseconds.Length).Index())
        {
            row[index < FirstBucketIndex ? index : IndexOf(CoarseMilliseconds[index - FirstBucketIndex])] += count;
        }

        return row;
    }

    /// <summary>Returns the value of <see cref="Annotation"/>.</summary>
    public static string Format(DateTimeOffset now, IEnumerable<KeyValuePair<string, long[]>> rows)
    {
        // With commas, a reader that expects the coarse buckets shows no latency instead of a wrong one.
        var lines = rows.Select(row => $"{row.Key} {row.Value[RequestsIndex]} {row.Value[ErrorsIndex]} "
            + string.Join(',', row.Value[FirstBucketIndex..]));
        return string.Join('\n', lines.Prepend($"{now.ToUnixTimeSeconds()}"));
    }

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
        var buckets = row[FirstBucketIndex..AbandonedIndex];
        return new(row[RequestsIndex], row[ErrorsIndex], Quantile(buckets, 0.5), Quantile(buckets, 0.95))
        {
            Abandoned = row[AbandonedIndex],
        };
    }

    public static ServiceTraffic? Of(JsonNode? json) => json.Number("requests") is not { } requests ? null
        : new(requests, json.Number("errors") ?? 0, json.Number("medianMilliseconds"), json.Number("p95Milliseconds"))
        {
            Abandoned = json.Number("abandoned") ?? 0,
        };

    public JsonObject ToJson() => new()
    {
        ["windowSeconds"] = (long)Window.TotalSeconds,
        ["requests"] = Requests,
        ["errors"] = Errors,
        ["abandoned"] = Abandoned,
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
            ("Abandoned", Abandoned.ToString(culture)),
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
                var fields = line.Split(' ', ',');
                if (!sums.TryGetValue(fields[0], out var sum)) sums[fields[0]] = sum = new long[RowLength];
                var row = Array.ConvertAll(fields[1..], CountOf);
                if (row.Length < RowLength) row = FromCoarse(row);
                for (var index = 0; index < RowLength; index++) sum[index] += row[index];
            }
        }

        return sums;
    }

    private static long CountOf(string text) => uint.TryParse(text, out var count) ? count : 0;

    // The harmonic mean of a bucket's bounds is within a fifth, or a millisecond, of each value in it.
    private static long? Quantile(long[] buckets, double share)
    {
        var rank = buckets.Sum() * share;
        for (var index = 0; index < buckets.Length && rank > 0; rank -= buckets[index++])
        {
            if (rank > buckets[index]) continue;
            var lower = index == 0 ? 0 : BoundsMilliseconds[index - 1];
            var upper = BoundsMilliseconds[index];
            return Math.Max(lower + 1, (long)Math.Round(2.0 * lower * upper / (lower + upper)));
        }

        return null;
    }
}
