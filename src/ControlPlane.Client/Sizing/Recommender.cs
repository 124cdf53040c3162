using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Wire;

namespace ControlPlane.Client.Sizing;

/// <summary>Suggests the requests of one namespace's workloads from their usage history.</summary>
internal sealed class Recommender(UsageHistoryReport report, IEnumerable<ResourceObject> autoscalers)
{
    /// <summary>One daily cycle. A shorter history can miss the peak.</summary>
    public static readonly TimeSpan DefaultHistoryMin = TimeSpan.FromHours(24);

    public static readonly IReadOnlyList<ResourceDescriptor> Kinds =
        [Deployment.Resource, StatefulSet.Resource, DaemonSet.Resource, CronJob.Resource, Job.Resource];

    private const int StepSeconds = 300, CpuMilliMin = 10, MebibytesMin = 16, Mebibyte = 1 << 20;
    private const double CpuPercentile = 0.95, Headroom = 1.15;

    // A request this close to the suggestion stays, so that applying one recommendation does not lead to the next.
    private const double Tolerance = 0.1;

    // Twice the longest backoff of a container that is crash-looping.
    private const int FailureWindowSeconds = 600;

    private readonly List<JsonObject> _autoscalers = [.. autoscalers.Select(item => item.ToDocument())];

    public IReadOnlyList<string> MissingNodes => report.MissingNodes;

    public static async Task<Recommender> ReadAsync(
        IResourceClient client, IUsageHistory history, string @namespace, CancellationToken cancellationToken) => new(
        await history.ReadAsync(new() { Namespace = @namespace, StepSeconds = StepSeconds }, cancellationToken),
        (await client.ListAsync(HorizontalPodAutoscaler.Resource, new(@namespace), cancellationToken)).Items);

    /// <summary>Returns whether to list an object. A Job that has a controller is only one run of that.</summary>
    public static bool IsListed(ResourceObject item) => Kinds.Contains(item.Resource)
        && (item.Resource != Job.Resource || item.As<Job>().Metadata.ControllerRef is null);

    /// <summary>Returns whether a series is of a current or earlier pod of a workload.</summary>
    public static bool Belongs(UsageSeries series, ResourceKey workload)
    {
        if (series.Namespace != workload.Namespace || series.Workload is not { } owner) return false;
        if (workload.Resource != CronJob.Resource) return owner == $"{workload.Resource.Kind.Kind}/{workload.Name}";
        // The Jobs may be deleted. Their names end in the scheduled time, in minutes since 1970.
        var prefix = $"Job/{workload.Name}-";
        return owner.StartsWith(prefix, StringComparison.Ordinal) && owner.Length >= prefix.Length + 8
            && !owner.AsSpan(prefix.Length).ContainsAnyExceptInRange('0', '9');
    }

    /// <param name="workload">An object of one of <see cref="Kinds"/>.</param>
    /// <param name="historyMin">The history that a suggestion needs, unless a Job is complete.</param>
    public Recommendation For(ResourceObject workload, TimeSpan historyMin)
    {
        var isJob = workload.Resource == Job.Resource;
        var isCron = workload.Resource == CronJob.Resource;
        if (isJob && workload.As<Job>().IsComplete) historyMin = TimeSpan.Zero;
        string[] path = isCron ? ["spec", "jobTemplate", "spec", "template", "spec"] : ["spec", "template", "spec"];
        var document = workload.ToDocument();
        var spec = document.Object(path);
        var changes = new JsonObject();
        var rows = new List<RequestSizing>();
        var notes = new List<string>();
        var shortest = TimeSpan.MaxValue;
        document.TryGetTime(out var created, "metadata", "creationTimestamp");
        var own = report.Series.Where(series => Belongs(series, workload.Key)).ToLookup(series => series.Container);
        foreach (var (list, container) in LongRunning(spec))
        {
            // Older samples are of an earlier workload with this name.
            var samples = own[container.Text("name")].SelectMany(series => series.Samples).Where(
                one => one.Time + Math.Max(one.Seconds, StepSeconds) > created.ToUnixTimeSeconds()).ToList();
            var length = LengthOf(samples, includesGaps: isCron);
            if (length < shortest) shortest = length;
            var requests = new JsonObject();
            foreach (var resource in (string[])["cpu", "memory"])
            {
                var row = Size(workload, container, resource, samples, length >= historyMin, notes);
                if (row.IsChange) requests[resource] = $"{row.Suggested}";
                rows.Add(row);
            }

            if (requests.Count == 0) continue;
            (changes[list] ??= new JsonArray()).AsArray().Add((JsonNode)new JsonObject
            {
                ["name"] = container.Text("name"),
                ["resources"] = new JsonObject { ["requests"] = requests },
            });
        }

        if (rows.Exists(row => row.Suggested is null))
        {
            notes.Insert(0, shortest == TimeSpan.Zero ? "The history is too short: there are no samples yet."
                : $"The history is too short: {HumanDuration.Format(shortest)} of {HumanDuration.Format(historyMin)}.");
        }

        var obstacle = changes.Count == 0 ? null : ObstacleOf(workload, document, spec);
        if (obstacle is not null) notes.Add(obstacle);
        return new(workload.Key, shortest, rows, [.. notes.Distinct()], changes.Count == 0 || obstacle is not null
            ? null : Enumerable.Reverse(path).Aggregate(changes, (inner, name) => new() { [name] = inner }));
    }

    private static string? ObstacleOf(ResourceObject workload, JsonObject document, JsonObject? spec)
    {
        if (workload.Resource == Job.Resource)
        {
            return "A Job's template is immutable. Use these requests for the next one.";
        }

        if (spec.Count("resources") > 0)
        {
            return "The pod has pod-level resources. Adjust them together with the containers'.";
        }

        var owner = document.Items("metadata", "ownerReferences").FirstOrDefault(one => one.Flag("controller") == true);
        return owner is null ? null : $"Its {owner.Text("kind")} would undo a patch. Set the requests there.";
    }

    private static IEnumerable<(string List, JsonObject Container)> LongRunning(JsonObject? spec) =>
        from list in (string[])["containers", "initContainers"]
        from container in spec.Items(list)
        where list == "containers" || container.Text("restartPolicy") == "Always"
        select (list, container);

    // Replicas that run at the same time do not add up.
    private static TimeSpan LengthOf(List<UsageSample> samples, bool includesGaps)
    {
        var seconds = 0L;
        long? end = null;
        foreach (var sample in samples.OrderBy(one => one.Time))
        {
            var start = includesGaps ? end ?? sample.Time : Math.Max(end ?? 0, sample.Time);
            end = Math.Max(start, sample.Time + sample.Seconds);
            seconds += end.Value - start;
        }

        return Saturating.Seconds(seconds);
    }

    private static long CpuOf(List<UsageSample> samples)
    {
        var left = CpuPercentile * samples.Sum(sample => (long)sample.Seconds);
        foreach (var sample in samples.OrderBy(one => one.CpuMilli))
        {
            if ((left -= sample.Seconds) <= 0) return sample.CpuMilli;
        }

        return 0;
    }

    private RequestSizing Size(ResourceObject workload, JsonObject container, string resource,
        List<UsageSample> samples, bool isLongEnough, List<string> notes)
    {
        var name = container.Text("name");
        var isCpu = resource == "cpu";
        var limit = AmountIn("limits");
        // A pod's request defaults to its limit.
        var row = new RequestSizing(name, resource, AmountIn("requests") ?? limit, null, null);
        if (samples.Count == 0) return row;
        var used = isCpu ? CpuOf(samples) : (double)samples.Max(sample => sample.MemoryBytes) / Mebibyte;
        row = row with { Used = QuantityOf(used) };
        var wasOomKilled = !isCpu && samples.Exists(sample => sample.OomKilled);
        var recent = samples.Max(sample => sample.Time) - FailureWindowSeconds;
        var isFailing = samples.Exists(sample => sample.Failed && sample.Time >= recent);
        if (isFailing) notes.Add($"Container {name} failed recently, so its requests are not lowered.");
        if (wasOomKilled)
        {
            notes.Add($"Container {name} was OOM-killed, so it may need more memory than it has used."
                + (QuantityOf(used * Headroom) > limit ? $" Raise its limit of {limit}." : ""));
        }

        if (!isLongEnough) return row;
        if (row.Requested is not null && IsScaledBy(workload, name, resource))
        {
            notes.Add($"An autoscaler targets a percentage of the {resource} request, so that request stays.");
            return row with { Suggested = row.Requested };
        }

        var target = Math.Max(isCpu ? CpuMilliMin : MebibytesMin, used * Headroom);
        if (QuantityOf(used * Headroom) > limit && !wasOomKilled)
        {
            notes.Add($"Container {name} is close to its {resource} limit of {limit}. Consider raising that.");
        }

        var isClose = row.Requested >= QuantityOf(target * (1 - Tolerance))
            && row.Requested <= QuantityOf(target * (1 + Tolerance));
        var capped = QuantityOf(target) > limit ? limit : QuantityOf(target);
        var mustStay = (wasOomKilled || isFailing) && capped < row.Requested;
        row = row with { Suggested = isClose || mustStay ? row.Requested : capped };
        if (row.IsChange && limit is not null && row.Requested == limit)
        {
            notes.Add("With a request below its limit, a pod does not have the QoS class Guaranteed.");
        }

        return row;

        Quantity? AmountIn(string field) =>
            Quantity.TryParse($"{container.At("resources", field, resource)}", out var amount) ? amount : null;

        Quantity QuantityOf(double units) => isCpu
            ? Quantity.FromMilli((long)Math.Ceiling(units)) : Quantity.FromBytes((long)Math.Ceiling(units) * Mebibyte);
    }

    private bool IsScaledBy(ResourceObject workload, string container, string resource) => _autoscalers
        .Where(one => one.Text("spec", "scaleTargetRef", "kind") == workload.Resource.Kind.Kind
            && one.Text("spec", "scaleTargetRef", "name") == workload.Name)
        .SelectMany(one => one.Items("spec", "metrics"))
        .Select(metric => metric["resource"] ?? metric["containerResource"])
        .Any(source => source.Text("name") == resource && source.Text("target", "type") == "Utilization"
            && (source.TextOrNull("container") ?? container) == container);
}
