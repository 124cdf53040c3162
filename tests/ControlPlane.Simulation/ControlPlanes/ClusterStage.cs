using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Watches;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Runs scenarios on a fault-free control plane: the real API pipeline, all controllers, the scheduler and four
/// simulated nodes. Waits for the cluster to converge after each command.
/// </summary>
/// <remarks>
/// Prints the resulting changes, sorted and without generated names. The write order is omitted, because any change to
/// a controller alters it.
/// </remarks>
internal sealed partial class ClusterStage : IScenarioTarget
{
    private const string Namespace = "default";
    private const int NodeCount = 4;

    // Longer than a scheduling round plus an event batch.
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(5);

    // These kinds change periodically, with heartbeats and accounting.
    private static readonly string[] IgnoredKinds = ["Lease", "Node", "QueueUsage"];

    private readonly SimulatedTime _time = new();
    private readonly SeededRandom _random = new(1);
    private readonly NodeLossTimes _nodeLoss = new();
    private readonly LocalStore _store = new();
    private readonly ApiPipeline _pipeline;
    private readonly InProcessClient _api;
    private readonly StringBuilder _rejected = new();
    private readonly Dictionary<string, string> _changed = [];

    // Maps names with a generated suffix to the same names with a number.
    private readonly Dictionary<string, string> _numbered = [];
    private SimulatedServer? _leader;
    private Exception? _bug;
    private Revision _read;
    private TimeSpan _lastWrite;

    private ClusterStage(DirectoryInfo scratch)
    {
        _pipeline = new ApiPipeline(
            _store, KindTable.Served, _time, new SeededIds(_random), _nodeLoss, NullLogger.Instance);
        _api = new InProcessClient(_pipeline);
        Complete(async () =>
        {
            await new Bootstrap(_pipeline, static () => "", new(), NullLogger.Instance)
                .RunAsync(CancellationToken.None);
            for (var number = 0; number < NodeCount; number++)
            {
                var directory = scratch.CreateSubdirectory($"m{number}").FullName;
                new SimulatedHost(number, directory, _api, _time, _random, _nodeLoss, static _ => { }).Start();
            }

            _leader = Lead();
        });
        _changed.Clear();
    }

    /// <summary>Runs scenario files, each in a new cluster. Takes over the process's thread pool.</summary>
    /// <returns>The exit code: 0 if the output of each matches its file.</returns>
    public static int Play(string[] paths)
    {
        SingleThread.Claim();
        return paths.Max(PlayOne);
    }

    private static int PlayOne(string path)
    {
        var scratch = Directory.CreateTempSubdirectory("controlplane-scenario-");
        try
        {
            Scenario.Check(path, new ClusterStage(scratch));
            Console.WriteLine($"{path}: passed");
            return 0;
        }
        catch (Xunit.Sdk.XunitException difference)
        {
            Console.WriteLine($"{path}: {difference.Message}");
            return 1;
        }
        finally
        {
            scratch.Delete(recursive: true);
        }
    }

    /// <inheritdoc/>
    public string DrainOutput()
    {
        var lines = _changed.Values.Select(line => WithoutGenerated(line)).Distinct().Order(StringComparer.Ordinal);
        var output = WithoutGenerated(_rejected.ToString()) + string.Concat(lines.Select(line => line + "\n"));
        _rejected.Clear();
        _changed.Clear();
        return output;
    }

    /// <summary>Runs one command and waits for its effects.</summary>
    /// <remarks>
    /// The commands are <c>create RESOURCE JSON</c>, <c>patch RESOURCE NAME JSON</c> (a merge patch), <c>delete
    /// RESOURCE NAME</c>, <c>evict POD</c> (or a name prefix, which selects a ready pod), <c>wait SECONDS</c>, <c>stall
    /// RESOURCE SECONDS</c> (freezes the controllers' cache of that kind) and <c>depose SECONDS MILLISECONDS</c>
    /// (elects a new leader with that call latency, which the old leader notices after that delay). Commands separated
    /// by semicolons run back to back. Rejections are printed.
    /// </remarks>
    public void Run(string line) => Complete(async () =>
    {
        foreach (var command in line.Split("; ")) await TryAsync(command);
    });

    private async Task TryAsync(string command)
    {
        try
        {
            await ExecuteAsync(command);
        }
        catch (ApiException rejected)
        {
            _rejected.Append(
                CultureInfo.InvariantCulture, $"refused {rejected.Status.Code}: {rejected.Status.Message}\n");
        }
    }

    // API errors are expected. Any other exception in a controller is a bug.
    private static Exception? BugIn(Exception error) =>
        error is ApiException or OperationCanceledException ? null : error;

    private Task Stall(string typed, string seconds)
    {
        _leader!.Line.StalledKind = ResourceOf(typed).Kind;
        _leader.Line.StalledUntil = _time.Elapsed + SecondsOf(seconds);
        return Task.CompletedTask;
    }

    private Task Depose(TimeSpan delay, int latencyMillisecondsMax)
    {
        var deposed = _leader!;
        _leader = Lead(latencyMillisecondsMax);
        _ = Task.Run(async () =>
        {
            await _time.PauseAsync(delay, CancellationToken.None);
            deposed.Crash();
        });
        return Task.CompletedTask;
    }

    private SimulatedServer Lead(int latencyMillisecondsMax = 2) => new SimulatedServer(
        _api, _store, _time, _random, _nodeLoss,
        new LineLogger(static _ => { }, met => _bug ??= BugIn(met)), latencyMillisecondsMax).Elect();

    private static TimeSpan SecondsOf(string text) =>
        TimeSpan.FromSeconds(double.Parse(text, CultureInfo.InvariantCulture));

    private Task ExecuteAsync(string line)
    {
        var words = line.Split(' ', 4);
        return (words[0], words.Length) switch
        {
            ("create", > 2) => CreateAsync(ResourceOf(words[1]), line[(words[0].Length + words[1].Length + 2)..]),
            ("patch", 4) => _api.PatchAsync(
                KeyOf(words[1], words[2]), null, PatchKind.Merge, Encoding.UTF8.GetBytes(words[3]), WriteQuery.Default,
                CancellationToken.None),
            ("delete", 3) => _api.DeleteAsync(KeyOf(words[1], words[2]), DeleteQuery.Default, CancellationToken.None),
            ("evict", 2) => EvictAsync(words[1]),
            ("wait", 2) => _time.PauseAsync(SecondsOf(words[1]), CancellationToken.None),
            ("stall", 3) => Stall(words[1], words[2]),
            ("depose", 3) => Depose(SecondsOf(words[1]), int.Parse(words[2], CultureInfo.InvariantCulture)),
            _ => throw new FormatException($"unknown command: {line}"),
        };
    }

    private async Task EvictAsync(string beginning)
    {
        var pods = await _api.ListAsync(Pod.Resource, new ListQuery(Namespace), CancellationToken.None);
        var named = pods.Items.Where(pod => pod.Name.StartsWith(beginning, StringComparison.Ordinal));
        await _pipeline.EvictAsync(
            named.OrderBy(pod => pod.As<Pod>().IsReady ? 0 : 1).First().Key,
            new DeleteRequest(Caller.Server, null, null, null, null, DryRun: false, []), CancellationToken.None);
    }

    private Task CreateAsync(ResourceDescriptor resource, string json)
    {
        var home = JsonNode.Parse(json).Text("metadata", "namespace") is { Length: > 0 } named
            ? named : NamespaceOf(resource);
        return _api.CreateAsync(
            resource, home, Encoding.UTF8.GetBytes(json), WriteQuery.Default, CancellationToken.None);
    }

    /// <summary>Runs an action on the pool's thread, and returns once it is done and the cluster is idle.</summary>
    private void Complete(Func<Task> action)
    {
        var task = Task.Run(action);
        SingleThread.Run(() =>
        {
            Read();
            if (_bug is not null) throw _bug;
            if (task.IsCompleted && _time.Elapsed >= _lastWrite + Quiet) return false;
            _time.Advance(task.IsCompleted ? _lastWrite + Quiet : _time.Elapsed + Quiet);
            return true;
        });
        _lastWrite = _time.Elapsed;
        task.GetAwaiter().GetResult();
    }

    private void Read()
    {
        while (_read < _store.Latest.Revision)
        {
            if (_store.Latest.ReadChanges(_read, 1_000) is not ChangesOutcome.Read read)
            {
                throw new InvalidOperationException("history was lost");
            }

            foreach (var change in read.Changes) RecordChange(change);
            _read = read.Through;
        }
    }

    private void RecordChange(Change change)
    {
        var document = (JsonObject)JsonNode.Parse((change.Current ?? change.Previous)!.Value.Span)!;
        var kind = document.Text("kind");
        if (IgnoredKinds.Contains(kind)) return;
        _lastWrite = _time.Elapsed;
        if (kind == "Pod") Number(document.Text("metadata", "name"));
        var name = $"{kind}/{document.Text("metadata", "name")}";
        _changed[name] = change.Current is null ? $"{name} is gone"
            : kind == "Event" ? OfEvent(document) : $"{name}{OfObject(document)}";
    }

    private string WithoutGenerated(string text) => GeneratedName().Replace(
        GeneratedValue().Replace(text, "…"), match => _numbered.GetValueOrDefault(match.Value, match.Value));

    // Number them in creation order, so that a scenario does not depend on the generated names.
    private void Number(string name)
    {
        if (!GeneratedName().IsMatch(name) || _numbered.ContainsKey(name)) return;
        var stem = name[..name.LastIndexOf('-')];
        var number = _numbered.Keys.Count(other => other[..other.LastIndexOf('-')] == stem) + 1;
        _numbered.Add(name, $"{stem}-#{number}");
    }

    [GeneratedRegex(@"\b[\w-]+-[bcdfghjklmnpqrstvwxz2456789]{5}\b")]
    private static partial Regex GeneratedName();

    // UIDs, and the nodes that the scheduler chose.
    [GeneratedRegex("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|m[0-9]-00000")]
    private static partial Regex GeneratedValue();

    private static string OfEvent(JsonObject document) =>
        $"event {document.Text("type")} {document.Text("reason")} {document.Text("involvedObject", "kind")}/"
        + $"{document.Text("involvedObject", "name")}: {document.Text("message")}";

    private static string OfObject(JsonObject document)
    {
        var facts = new StringBuilder();
        if (document.Text("metadata", "deletionTimestamp").Length > 0) facts.Append(" deleting");
        if (document.Text("kind") == "Pod" && document.Text("spec", "nodeName") is { Length: > 0 } node)
        {
            facts.Append(CultureInfo.InvariantCulture, $" on {node}");
        }

        foreach (var (name, value) in document["status"] as JsonObject ?? [])
        {
            if (name == "phase" || value is JsonValue && long.TryParse(value.ToString(), out _))
            {
                facts.Append(CultureInfo.InvariantCulture, $" {name}={value}");
            }

            if (name == "used") facts.Append(CultureInfo.InvariantCulture, $" used={value!.ToJsonString()}");
        }

        foreach (var condition in document.Items("status", "conditions"))
        {
            if (condition.Text("reason") is not { Length: > 0 } reason) continue;

            // The message of PodScheduled says the same.
            if (condition.Text("type") == WaitCauses.Condition) continue;
            facts.Append(' ').AppendJoin(' ', $"{condition.Text("type")}={condition.Text("status")}", reason);
            if (condition.Text("message") is { Length: > 0 } message) facts.Append(": ").Append(message);
        }

        return facts.ToString();
    }

    private static ResourceDescriptor ResourceOf(string typed) =>
        KindTable.Served.TryFindByUserInput(typed, out var resource)
            ? resource : throw new FormatException($"unknown resource {typed}");

    private static string? NamespaceOf(ResourceDescriptor resource) => resource.IsNamespaced ? Namespace : null;

    private static ResourceKey KeyOf(string typed, string name) =>
        new(ResourceOf(typed), NamespaceOf(ResourceOf(typed)), name);
}
