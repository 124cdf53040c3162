using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class FastPathTests
{
    // The fast paths search the stored bytes for some of these words.
    private static readonly string[] Words =
        ["a", "conditions", "nodeName", "Failed", "deletionTimestamp", "é", "x\\\"y", "qosClass", "status"];

    [Fact]
    public async Task Random_bindings_and_reports_store_the_same_bytes_with_the_fast_paths_on_and_off()
    {
        var open = new Gate(blocks: false);
        var closed = new Gate(blocks: true);
        await using var fast = await TestPipeline.StartAsync(open);
        await using var general = await TestPipeline.StartAsync(closed);
        for (var seed = 0; seed < 200; seed++)
        {
            Assert.Equal(await PlayAsync(general, seed), await PlayAsync(fast, seed));
        }

        // Both paths were really taken.
        Assert.InRange(open.SeenCount, 1, closed.SeenCount * 4 / 5);
    }

    // Returns the outcome and the stored bytes after each step.
    private static async Task<List<string>> PlayAsync(TestPipeline api, int seed)
    {
        var random = new Random(seed);
        var pod = await api.CreateAsync(Pod.Resource, $"p{seed}",
            $"metadata: {{{Maybe($"annotations: {{a: \"{Word()}\"}}")}}}, spec: {{containers: [{{name: c, image: i"
                + $"{Maybe($", args: [\"{Word()}\"]")}{Maybe(", resources: {requests: {cpu: 1}}")}}}]}}",
            // With a manager, the pod has managedFields.
            TestPipeline.Request(seed % 2 == 0 ? null : new("user", [Caller.Masters])));
        var outcomes = new List<string>();
        for (var step = 0; step < 5; step++)
        {
            var uid = random.Next(10) == 0 ? "other" : pod.Uid;
            var isBinding = step == 0 || random.Next(10) == 0;
            var patch = TestPipeline.Parse($"metadata: {{uid: {uid}}}, status: {{{Status()}}}");
            var agent = new Caller("system:node:n1", [Caller.Nodes]);
            Write write = isBinding
                ? new Binding(api.Pipeline.Admission, new("default", pod.Name, uid, "n1"), TestPipeline.Request())
                : random.Next(4) > 0
                    ? new PodReport(api.Pipeline.Admission, pod.Key, JsonSerializer.SerializeToElement(patch), agent)
                    : Update.Of(api.Pipeline.Admission, pod.Key, "status", PatchKind.StrategicMerge, patch,
                        TestPipeline.Request(agent));
            await api.Pipeline.Context.ExecuteAsync([write], default);
            var stored = api.Pipeline.Context.Store.Latest.Find(Pod.Resource, "default", pod.Name)!;
            outcomes.Add($"{write.Rejection?.Message} {stored.Modified} {Encoding.UTF8.GetString(stored.Value.Span)}");
        }

        return outcomes;

        string Word() => Words[random.Next(2) == 0 ? 0 : random.Next(Words.Length)];

        string Maybe(string text) => random.Next(2) == 0 ? text : "";

        string OneOf(params string[] choices) => choices[random.Next(choices.Length)];

        string Status() => $"phase: {OneOf("Pending", "Running", "Running", "Running", "Running", "Succeeded")}"
            + Maybe($", message: \"{Word()}\"")
            + Maybe($", podIP: {OneOf("10.0.0.1", "10.0.0.1", "nonsense")}, podIPs: [{{ip: 10.0.0.1}}]")
            + Maybe($", conditions: [{{type: Ready, status: '{OneOf("True", "False")}', "
                + "lastTransitionTime: '2026-01-02T03:04:05Z'}]")
            + Maybe($", containerStatuses: [{{name: c, image: i, imageID: '', ready: {OneOf("true", "false")}, "
                + $"restartCount: {random.Next(2)}, state: {{running: {{startedAt: '2026-01-02T03:04:05Z'}}}}}}]");
    }

    private sealed class Gate(bool blocks) : AdmissionPlugin
    {
        public int SeenCount { get; private set; }

        public override bool Handles(in AdmissionTarget target) => target.Subresource is not null;

        public override bool BlocksFastPath(ControlPlane.Store.States.StoreView view, in AdmissionTarget target) =>
            blocks;

        public override void Mutate(AdmissionRequest request) => SeenCount++;
    }
}
