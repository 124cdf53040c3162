using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Harness;
using ControlPlane.Server.Migrations.Apps;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Robustness;

/// <summary>Runs all built-in controllers, and rejects each kind of write of each scenario in turn.</summary>
public sealed class RejectedWriteTests : IAsyncDisposable
{
    private const string Denial = "denied by the test";

    private static readonly TimeSpan Never = TimeSpan.FromDays(365);

    private static readonly Lazy<string> Certificate = new(() =>
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=user", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(1));
        return certificate.ExportCertificatePem();
    });

    private static readonly ControllerOptions Options = new()
    {
        NamespaceDeletionDelay = TimeSpan.Zero,
        CaCertificate = () => "PEM",
        IssueSecretToken = (_, _, _) => Task.FromResult("token"),
        SignCertificate = (_, _, _) => Certificate.Value,
        EventLifetime = Never,
        Nodes = new() { OrphanLeaseLifetime = TimeSpan.FromSeconds(1) },
    };

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _log = [];
    private readonly TestApi _api;
    private Task _running = Task.CompletedTask;

    public RejectedWriteTests() => _api = new(_time);

    public static TheoryData<string, string> Writes => [.. RejectionScenario.All
        .SelectMany(scenario => scenario.Writes.Keys, (scenario, write) => (scenario.Name, write))];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    [Fact]
    public void Every_controller_has_a_scenario()
    {
        var informers = new InformerSet(_api, _time, NullLogger.Instance, new Random(1));
        var context = new ControllerContext(
            _api, informers, new(_api, _time, NullLogger.Instance), _time, NullLogger.Instance);
        var covered = RejectionScenario.All.SelectMany(scenario => scenario.Controllers);
        var controllers = BuiltInControllers.For(context, Options).Append(new ReleaseController(context));

        Assert.Equal(
            controllers.Select(controller => controller.Name).Distinct().Order(),
            covered.Concat(RejectionScenario.Exempt).Distinct().Order());
    }

    [Theory]
    [MemberData(nameof(Writes))]
    public async Task A_rejected_write_is_shown_and_blocks_only_what_depends_on_it(string name, string write)
    {
        var scenario = RejectionScenario.All.Single(one => one.Name == name);
        var options = scenario.LosesNodes
            ? Options
            : Options with { Nodes = Options.Nodes with { GracePeriod = Never, StartupGracePeriod = Never } };
        var logger = new LineLogger(_log.Enqueue);
        _running = new ControllerRuntime(_api, options, _time, logger, context => new ReleaseController(context))
            .RunAsync(_stop.Token);
        await RunAsync(scenario.Setup);

        _api.Reject = (verb, key) => $"{verb} {key.Resource.Plural}" == write
            ? ApiErrors.Forbidden(key.Resource, key.Name, Denial)
            : null;
        await RunAsync(scenario.Change);
        await UntilAsync(IsShown, "an event or a condition has the error");
        await RunAsync(scenario.Writes[write]);

        _api.Reject = (_, _) => null;
        await RunAsync(scenario.Result);
        var known = RejectionScenario.All.SelectMany(one => one.Writes.Keys).Append("create events")
            .Append("patch events");
        var attempted = _api.AttemptedWrites.Select(line => line[..line.IndexOf('/', StringComparison.Ordinal)]);
        Assert.Empty(attempted.Except(known));
    }

    private bool IsShown() =>
        _api.All<Event>().Any(one => one.Type == "Warning" && one.Message?.Contains(Denial) == true)
        || Holds("status", ResourceOf("namespaces"), Denial);

    private async Task RunAsync(IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            var words = line.Split(' ', 3);
            if (words[0] == "wait")
            {
                _time.Advance(TimeSpan.FromSeconds(int.Parse(words[1], CultureInfo.InvariantCulture)));
                continue;
            }

            var resource = ResourceOf(words[1]);
            var rest = words[2].Split(' ', 2);
            var key = new ResourceKey(resource, resource.IsNamespaced ? "ns" : null, rest[0]);
            if (words[0] == "create") _api.Create(resource, Given.Parse(words[2]));
            else if (words[0] == "patch") _api.Patch(key, Given.Parse(rest[1]));
            else if (words[0] == "approve") _api.Patch(key, Given.Parse(rest[1]), "approval");
            else if (words[0] == "delete") _api.Delete(key);
            else await UntilAsync(() => Holds(words[0], resource, words[2].Replace('\'', '"')), line);
        }
    }

    private bool Holds(string test, ResourceDescriptor resource, string value)
    {
        var items = _api.All(resource);
        return test switch
        {
            "count" => items.Count == int.Parse(value, CultureInfo.InvariantCulture),
            "least" => items.Count >= int.Parse(value, CultureInfo.InvariantCulture),
            "has" => items.Any(item => Encoding.UTF8.GetString(item.Json.Span).Contains(value)),
            "lacks" => !Holds("has", resource, value),
            "status" => items.Any(item => item.ToDocument()["status"]?.ToJsonString().Contains(value) == true),
            _ => throw new FormatException($"unknown command: {test}"),
        };
    }

    private Task UntilAsync(Func<bool> holds, string what) =>
        Eventually.StepUntilAsync(Step, holds, () => $"{what}\n{string.Join('\n', _log.TakeLast(5))}\n{_api.Dump()}");

    // Advances the clock, and acts as the agents.
    private void Step()
    {
        _time.Advance(TimeSpan.FromSeconds(1));
        foreach (var item in _api.All(Pod.Resource))
        {
            var pod = item.As<Pod>();
            if (pod.Status.Phase != PodPhase.Pending || pod.Metadata.IsBeingDeleted) continue;
            if (!pod.Spec.SchedulingGates.IsEmpty) continue;
            var status = item.ToDocument().Text("spec", "restartPolicy") == "Never"
                ? "{'status':{'phase':'Succeeded'}}"
                : "{'status':{'phase':'Running','podIP':'10.1.0.1','conditions':[{'type':'Ready','status':'True'}]}}";
            try
            {
                _api.Patch(item.Key, Given.Parse(status));
            }
            catch (ApiException error) when (error.IsNotFound)
            {
                // A controller has just deleted it.
            }
        }
    }

    private static ResourceDescriptor ResourceOf(string plural) =>
        KindTable.Served.TryFindByUserInput(plural, out var resource) ? resource : throw new FormatException(plural);
}
