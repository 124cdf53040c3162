using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;

namespace ControlPlane.Importing.Compose;

/// <summary>Converts <c>depends_on</c>, and the order that <c>links</c> imply, to <see cref="StartOrder"/>.</summary>
internal sealed class ComposeStartOrder
{
    private const string Started = "service_started", Healthy = "service_healthy";
    private const string Completed = "service_completed_successfully";

    private readonly Dictionary<string, SourceField> _services;
    private readonly Dictionary<string, List<Dependency>> _dependencies;
    private readonly ILookup<string, string> _conditions;
    private readonly Dictionary<string, (string Reference, bool HasProbe, bool IsActive)> _converted = [];

    public ComposeStartOrder(List<SourceField> services)
    {
        _services = services.ToDictionary(service => service.Name);
        _dependencies = services.ToDictionary(service => service.Name, DependenciesOf);
        _conditions = _dependencies.Values.SelectMany(all => all).ToLookup(one => one.Name, one => one.Condition);
    }

    /// <summary>
    /// Returns the services, each after its dependencies. Applied in this order, a new version of a service cannot
    /// mistake the old version of a dependency for the one that it waits for.
    /// </summary>
    public IEnumerable<SourceField> Sorted() => StepOrder.Layers([.. _services.Keys.Select(name => new WorkflowStep
    {
        Name = name,
        After = [.. _dependencies[name].Select(one => one.Name).Where(_services.ContainsKey)],
    })]).SelectMany(layer => layer).Select(step => step.Name).Union(_services.Keys).Select(name => _services[name]);

    public bool HasDependents(SourceField service) => _conditions.Contains(service.Name);

    /// <summary>Returns whether another service waits for this one to exit.</summary>
    public bool MustComplete(SourceField service) => _conditions[service.Name].Contains(Completed);

    /// <summary>Returns whether a dependency of this service may not be listening yet when it starts.</summary>
    public bool CanStartEarly(SourceField service) => _dependencies[service.Name].Exists(one =>
        one.Condition == Started || (one.Condition == Healthy && !_converted.GetValueOrDefault(one.Name).HasProbe));

    /// <summary>Makes a pod wait for the service's dependencies, which must have been recorded.</summary>
    public void Read(SourceField service, ImportedPod pod)
    {
        var entries = _dependencies[service.Name].Select(EntryOf).OfType<string>().ToList();
        if (entries.Count > 0) pod.Annotations[StartOrder.DependsOn] = string.Join(',', entries);
    }

    /// <summary>Records the workload that a service has become.</summary>
    public void Record(SourceField service, JsonObject workload, bool isActive) => _converted[service.Name] = (
        $"{workload.Text("kind").ToLowerInvariant()}/{workload.Text("metadata", "name")}",
        workload.Items("spec", "template", "spec", "containers").Any(one => one.Has("readinessProbe")), isActive);

    private string? EntryOf(Dependency dependency)
    {
        var (name, condition, field) = dependency;
        var isConverted = _converted.TryGetValue(name, out var other);
        if (ProblemOf() is { } problem)
        {
            field.Warn($"left out: {problem}");
            return null;
        }

        if (field.IsObject && field["required"].Flag == false)
        {
            field["required"].Warn($"left out: it also waits if {name} fails");
        }

        if (condition == Healthy && !other.HasProbe)
        {
            field.Warn($"it waits only for the start of {name}, because the HEALTHCHECK of an image is not run; "
                + $"give {name} a healthcheck");
        }

        var state = condition switch { Completed => "Complete", Healthy => "Ready", _ => "Started" };
        return $"{other.Reference}={state}";

        string? ProblemOf()
        {
            if (!_services.ContainsKey(name)) return $"there is no service {name} to wait for; import its file too";
            if (!isConverted) return $"the dependencies of {name} form a cycle; remove it";
            if (!other.IsActive) return $"{name} gets no pods, so nothing waits for it";
            var canComplete = other.Reference.StartsWith("job/");
            return condition == Completed && !canComplete ? $"{name} is global and never completes" : null;
        }
    }

    private static List<Dependency> DependenciesOf(SourceField service)
    {
        var declared = service["depends_on"].IsObject
            ? service["depends_on"].Members.Select(one =>
                new Dependency(one.Name, one["condition"].OneOf(Started, Healthy, Completed) ?? Started, one))
            : service["depends_on"].Items.Select(one => new Dependency(one.Required, Started, one));
        var linked = service["links"].Items.Select(link => new Dependency(link.Required.Split(':')[0], Started, link));
        return [.. declared.Concat(linked).DistinctBy(one => one.Name)];
    }

    private sealed record Dependency(string Name, string Condition, SourceField Field);
}
