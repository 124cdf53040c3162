using ControlPlane.Agent.Images.Registries;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using Microsoft.AspNetCore.Http;
using static ControlPlane.Harness.Images.TestImage;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>Injects each kind of registry fault at each step of a pull.</summary>
public sealed class PullFaultTests
{
    private static readonly TestImage Image =
        Of([], [Layer(Text("base", "1")), Layer(Text("top", new string('x', 50_000)))]);

    public static MatrixTheoryData<string, string> Faults { get; } = new(
        ["stall", "stall in the body", "reset", "reset in the body", "429", "503", "redirect"],
        ["head", "token", "index", "manifest", "config", "layer"]);

    [Theory]
    [MemberData(nameof(Faults))]
    public async Task A_single_fault_does_not_fail_the_pull(string fault, string step)
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        var index = registry.Push("web", Image);
        var injector = new Injector(rig, fault, step) { Remaining = 1 };
        registry.Intercept = injector.InterceptAsync;

        var image = await rig.PollAsync(PullRig.PodOf($"{registry.Authority}/web:1"), injector.AdvanceUntilFailure);

        Assert.True(image is not null, string.Join('\n', rig.Events));
        Assert.Equal(index, image.Digest);
        Assert.Equal(1, injector.Injected);
        if (fault == "429") Assert.Contains(TimeSpan.FromSeconds(7), rig.Time.Pauses);
    }

    [Theory]
    [MemberData(nameof(Faults))]
    public async Task A_lasting_fault_gives_an_event_and_a_retry(string fault, string step)
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        registry.Push("web", Image);

        // HEAD has no body to interrupt, and a rejected HEAD falls back to GET.
        var isHarmless = step == "head" && fault == "redirect";
        var injector = new Injector(rig, fault, step) { Remaining = int.MaxValue };
        registry.Intercept = injector.InterceptAsync;
        var pod = PullRig.PodOf($"{registry.Authority}/web:1");

        var image = await rig.PollAsync(pod, injector.AdvanceUntilFailure);

        Assert.Equal(isHarmless, image is not null);
        if (isHarmless) return;
        var cause =
            fault switch { "stall" => "timed out", "redirect" => "redirects", "429" or "503" => fault, _ => "" };
        Assert.Contains(
            rig.Events, reported => reported.StartsWith("Failed: Failed to pull image", StringComparison.Ordinal)
            && reported.Contains(cause, StringComparison.Ordinal));
        injector.Remaining = 0;
        rig.Time.Advance(PodImages.PullBackoff.Base);
        Assert.NotNull(await rig.PullAsync(pod));
    }

    [Fact]
    public async Task A_long_pull_reports_progress_and_ends_with_its_last_pod()
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        registry.Push("web", Image);
        var stalled = new TaskCompletionSource();
        var closed = new TaskCompletionSource();
        registry.Intercept = async (context, content) =>
        {
            if (!content.SequenceEqual(Image.Layers[1])) return false;
            stalled.TrySetResult();
            await WhenAborted(context);
            closed.TrySetResult();
            return true;
        };
        var pod = PullRig.PodOf($"{registry.Authority}/web:1");
        await rig.PollAsync(pod, _ => stalled.Task.IsCompleted);

        rig.Time.Advance(TimeSpan.FromSeconds(20));
        await rig.PollAsync(pod, _ => true);
        Assert.Matches(@"^Pulling: Still pulling image .* after 20s: 0\.0 of 0\.1 MiB downloaded$", rig.Events.Last());

        rig.Images.Forget(pod);
        await closed.Task.OrTimeoutAsync();
    }

    [Fact]
    public async Task A_retry_downloads_only_what_the_failed_pull_did_not_finish()
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        registry.Push("web", Image);
        var config = ImageConfig.Parse(Image.Config);
        registry.Intercept = async (context, content) =>
        {
            if (!content.SequenceEqual(Image.Layers[0])) return false;
            await TestAgent.UntilAsync(
                () => rig.Store.MissingLayers(ImageReference.Parse("web"), config).Count <= 1,
                () => "the other layers");
            context.Response.StatusCode = 503;
            return true;
        };
        var pod = PullRig.PodOf($"{registry.Authority}/web:1");
        Assert.Null(await rig.PullAsync(pod));
        Assert.Equal([0], rig.Store.MissingLayers(ImageReference.Parse("web"), config));

        registry.Intercept = (_, _) => Task.FromResult(false);
        registry.Requests.Clear();
        rig.Time.Advance(PodImages.PullBackoff.Base);
        Assert.NotNull(await rig.PullAsync(pod));
        Assert.Equal(0, registry.Count("GET", ContentDigest.Of(Image.Layers[1]).Hex));
        Assert.Equal(0, registry.Count("GET", "/manifests/"));
        Assert.Empty(Directory.EnumerateFileSystemEntries(rig.Store.Incoming));
    }

    [Fact]
    public async Task A_layer_that_cannot_be_decompressed_gives_an_event_and_a_corrected_image_is_pulled_at_once()
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        registry.Push("bad", Of([], [Layer(Text("a", "1"))], _ => [0x28, 0xb5, 0x2f, 0xfd, 0xff, 0xff, 0xff, 0xff, 1]));
        registry.Push("web", Image);
        Assert.Null(await rig.PullAsync(PullRig.PodOf($"{registry.Authority}/bad:1")));
        Assert.Contains(rig.Events, reported => reported.Contains(": zstd: ", StringComparison.Ordinal));
        Assert.NotNull(await rig.PullAsync(PullRig.PodOf($"{registry.Authority}/web:1")));
    }

    private static async Task WhenAborted(HttpContext context) =>
        await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private sealed class Injector(PullRig rig, string fault, string step)
    {
        private int _stalledCount;

        public int Remaining { get; set; }

        public int Injected { get; private set; }

        /// <summary>Advances time past the idle timeout while a response stalls.</summary>
        public bool AdvanceUntilFailure(ImageMissingException missing)
        {
            if (missing.Reason == "ErrImagePull") return true;
            if (Volatile.Read(ref _stalledCount) > 0) rig.Time.Advance(RegistryTransport.IdleTimeout);
            return false;
        }

        public async Task<bool> InterceptAsync(HttpContext context, byte[] content)
        {
            var request = context.Request;
            var response = context.Response;
            if (StepOf(request, content) != step || Injected >= Remaining) return false;
            Injected++;
            if (fault.EndsWith("in the body", StringComparison.Ordinal) && request.Method != "HEAD")
            {
                response.ContentLength = content.Length;
                await response.Body.WriteAsync(content.AsMemory(0, content.Length / 2));
                await response.Body.FlushAsync();
            }

            switch (fault.Split(' ')[0])
            {
                case "stall":
                    Interlocked.Increment(ref _stalledCount);
                    await WhenAborted(context);
                    Interlocked.Decrement(ref _stalledCount);
                    break;
                case "reset":
                    context.Abort();
                    break;
                case "redirect":
                    var path = request.Path.StartsWithSegments(ScriptedRegistry.Moved, out var rest)
                        ? rest : request.Path;
                    response.Redirect($"{ScriptedRegistry.Moved}{path}{request.QueryString}", false, true);
                    break;
                default:
                    response.StatusCode = fault == "429" ? 429 : 503;
                    if (fault == "429") response.Headers.RetryAfter = "7";
                    break;
            }

            return true;
        }

        private static string StepOf(HttpRequest request, byte[] content) =>
            request.Method == "HEAD" ? "head"
            : request.Path.Value!.EndsWith("/token", StringComparison.Ordinal) ? "token"
            : request.Path.Value.EndsWith("/manifests/1", StringComparison.Ordinal) ? "index"
            : content.SequenceEqual(Image.Manifest) ? "manifest"
            : content.SequenceEqual(Image.Config) ? "config"
            : content.SequenceEqual(Image.Layers[1]) ? "layer" : "";
    }
}
