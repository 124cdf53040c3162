using System.Collections.Concurrent;
using System.Text;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Controllers.Runtime.Plugins;
using ControlPlane.Harness;
using static ControlPlane.Tests.Controllers.Plugins.PluginRig;

namespace ControlPlane.Tests.Controllers.Plugins;

/// <summary>Tests calls: a ConfigMap names a host, and a Secret with the same name receives its address.</summary>
public sealed class CallTests : IAsyncDisposable
{
    private const string Annotation = "controlplane.dev/results.test.c";

    private readonly PluginRig _rig = new();
    private readonly ConcurrentQueue<(string Host, string Key)> _calls = [];
    private Func<string, string> _respond = host => $"address of {host}";

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_call_runs_once_per_input_even_across_a_restart()
    {
        await StartAsync();
        var site = _rig.Create("site", """{"host":"a"}""");
        await UntilAsync("site", "address of a");
        await StartAsync();
        _rig.Api.Patch(site.Key, Parse("""{"data":{"suffix":"!"}}"""));
        await UntilAsync("site", "address of a!");
        _rig.Api.Patch(site.Key, Parse("""{"data":{"host":"b"}}"""));
        await UntilAsync("site", "address of b!");
        Assert.Equal(["a", "b"], _calls.Select(call => call.Host));
        Assert.Distinct(_calls.Select(call => call.Key));
    }

    [Fact]
    public async Task A_failed_call_is_repeated_with_the_same_idempotency_key()
    {
        _respond = _ => _calls.Count == 1 ? throw new IOException("no response") : "second";
        await StartAsync();
        _rig.Create("site", """{"host":"a"}""");
        await UntilAsync("site", "second");
        Assert.Equal(2, _calls.Count);
        Assert.Single(_calls.Distinct());
    }

    [Fact]
    public void The_idempotency_key_is_a_fixed_function_of_uid_key_and_input()
    {
        Assert.Equal("634b8b6e-7980-8ec9-b80d-812b1b20181e", CallResults.IdempotencyKeyOf("u", "k", "i").ToString());
        Assert.NotEqual(CallResults.IdempotencyKeyOf("u", "k", "i"), CallResults.IdempotencyKeyOf("u", "ki", ""));
    }

    [Fact]
    public async Task A_result_whose_write_fails_is_hidden_and_written_again_without_another_call()
    {
        var rejected = 0;
        _rig.Api.Reject = (verb, key) =>
        {
            if (verb != "patch" || key.Resource != ConfigMap.Resource || ++rejected > 2) return null;
            return _rig.Api.Find<Secret>("ns", "site") is null ? ApiErrors.Internal("no quorum") : null;
        };
        await StartAsync();
        _rig.Create("site", """{"host":"a"}""");
        await UntilAsync("site", "address of a");
        Assert.Equal(3, rejected);
        Assert.Single(_calls);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("v1:AAAA")]
    [InlineData("not base64")]
    public async Task A_stored_result_is_encrypted_and_a_copied_or_edited_one_is_ignored(string? edited)
    {
        await StartAsync();
        var site = _rig.Create("site", """{"host":"a"}""");
        await UntilAsync("site", "address of a");
        var stored = _rig.Api.Find(site.Key)!.ToDocument().Text("metadata", "annotations", Annotation);
        Assert.DoesNotContain("address", Encoding.Latin1.GetString(Convert.FromBase64String(stored[3..])));

        _respond = _ => "its own";
        var copy = Parse("""{"metadata":{"name":"copy"},"data":{"host":"a"}}""");
        copy.Metadata().ObjectOrNew("annotations")[Annotation] = edited ?? stored;
        _rig.Api.Create(ConfigMap.Resource, copy);
        await UntilAsync("copy", "its own");
        Assert.Contains("was edited or copied", (await _rig.EventAsync("CallResultsLost")).Message);
    }

    [Fact]
    public async Task The_removal_of_the_results_is_reported()
    {
        await StartAsync();
        var site = _rig.Create("site", """{"host":"a"}""");
        await UntilAsync("site", "address of a");
        _rig.Api.Patch(site.Key, Parse("""{"metadata":{"annotations":null}}"""));
        Assert.Contains("was removed", (await _rig.EventAsync("CallResultsLost")).Message);
    }

    [Fact]
    public async Task A_result_over_the_limit_is_reported_and_kept_in_memory()
    {
        var large = new string('x', CallRunner.ResultsSizeBytesMax);
        _respond = _ => large;
        await StartAsync();
        var site = _rig.Create("site", """{"host":"a"}""");
        await UntilAsync("site", large);
        Assert.Contains("the limit is 32768", (await _rig.EventAsync("CallResultNotStored")).Message);
        Assert.Null(_rig.Api.Find(site.Key)!.As<ConfigMap>().Metadata.Annotations);
        Assert.Single(_calls);
    }

    [Fact]
    public async Task Without_its_key_a_plugin_makes_no_call_and_names_the_Secret()
    {
        _rig.Api.Reject = (_, key) =>
            key.Namespace == "kube-system" ? ApiErrors.Forbidden(key.Resource, key.Name, "no role") : null;
        await StartAsync();
        _rig.Create("site", """{"host":"a"}""");
        Assert.Contains("kube-system/plugin-key.test", (await _rig.EventAsync("ReconcileFailed")).Message);
        Assert.Empty(_calls);
    }

    [Fact]
    public async Task A_call_is_made_even_if_its_own_plan_deletes_the_object()
    {
        var called = new TaskCompletionSource();
        await _rig.StartAsync(new Scripted((item, _) =>
            new Plan().Delete(item).Call("notify", "", _ => Task.FromResult($"{called.TrySetResult()}"))));
        var site = _rig.Create("site");
        await called.Task.OrTimeoutAsync();
        Assert.Null(_rig.Api.Find(site.Key));
    }

    private Task StartAsync() => _rig.StartAsync(new Scripted((site, world) =>
    {
        var host = site.Data!["host"];
        var plan = new Plan().Call("address", host, (key, _) =>
        {
            _calls.Enqueue((host, key));
            return Task.FromResult(_respond(host));
        });
        if (world.CallResult("address", host) is not { } address) return plan;
        var text = Encoding.UTF8.GetBytes(address + site.Data.GetValueOrDefault("suffix"));
        return plan.Own(site, new Secret { Data = new Dictionary<string, byte[]> { ["text"] = text } });
    }));

    private Task UntilAsync(string name, string text) => _rig.UntilAsync(
        () => _rig.Api.Find<Secret>("ns", name)?.Data?["text"] is { } data && Encoding.UTF8.GetString(data) == text,
        text);
}
