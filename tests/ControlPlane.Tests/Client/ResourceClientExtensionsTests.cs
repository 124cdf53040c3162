using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Client;

public sealed class ResourceClientExtensionsTests
{
    private static readonly ResourceKey Key = new(ConfigMap.Resource, "ns", "counter");

    private readonly TestApi _api = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Find_returns_null_until_the_object_exists()
    {
        Assert.Null(await _api.FindAsync(Key, Stop));
        Assert.Null(await _api.FindAsync<ConfigMap>("ns", "counter", Stop));

        var created = _api.Create(Key.Resource, Counter(1));
        Assert.Equal(created.Uid, (await _api.FindAsync(Key, Stop))?.Uid);
        Assert.Equal(Key, (await _api.FindAsync<ConfigMap>("ns", "counter", Stop))?.ToKey());
    }

    [Fact]
    public async Task Only_a_404_becomes_null()
    {
        var denied = Task.FromException<string>(new ApiException(new ApiStatus(403, "Forbidden", "denied")));
        await Assert.ThrowsAsync<ApiException>(denied.OrNullIfNotFound);
    }

    [Fact]
    public async Task Typed_requests_stay_in_their_namespace()
    {
        await _api.CreateAsync<ConfigMap>("ns", Counter(1), Stop);
        Assert.Equal(Key, (await _api.GetAsync<ConfigMap>("ns", "counter", Stop)).ToKey());
        await Assert.ThrowsAsync<ApiException>(() => _api.GetAsync<ConfigMap>("default", "counter", Stop));
        Assert.Single(await _api.ListAsync<ConfigMap>(new ListQuery("ns"), Stop));
        Assert.Empty(await _api.ListAsync<ConfigMap>(new ListQuery("default"), Stop));
    }

    [Fact]
    public async Task Delete_returns_whether_the_object_existed()
    {
        _api.Create(Key.Resource, Counter(1));
        Assert.True(await _api.DeleteIfExistsAsync(Key, Stop));
        Assert.Null(_api.Find(Key));
        Assert.False(await _api.DeleteIfExistsAsync(Key, Stop));
    }

    [Fact]
    public async Task Delete_keeps_an_object_that_fails_a_precondition()
    {
        var first = _api.Create(Key.Resource, Counter(1));
        _api.Delete(Key);
        _api.Create(Key.Resource, Counter(2));

        Assert.False(await _api.DeleteIfExistsAsync(first.As<ConfigMap>(), Stop));
        var outdated = new DeleteQuery(ResourceVersion: first.ResourceVersion);
        Assert.False(await _api.DeleteIfExistsAsync(Key, outdated, Stop));
        Assert.NotNull(_api.Find(Key));
    }

    [Fact]
    public async Task Delete_throws_a_conflict_that_no_precondition_explains()
    {
        _api.Reject = (_, _) => ApiErrors.NotNow("busy");
        await Assert.ThrowsAsync<ApiException>(() => _api.DeleteIfExistsAsync(Key, Stop));
    }

    [Fact]
    public async Task A_merge_patch_uses_the_subresource_and_the_query()
    {
        _api.Create(Key.Resource, Counter(1));
        await _api.MergePatchAsync(Key, Counter(2), Stop);
        await _api.MergePatchAsync(Key, Counter(3), Stop, query: new WriteQuery(DryRun: true));
        Assert.Equal(2, CountOf(_api.Find(Key)));

        await _api.MergePatchAsync(new ResourceKey(Namespace.Resource, null, "ns"), [], Stop, subresource: "status");
        Assert.Equal("patch status of namespaces/ns", _api.AttemptedWrites[^1]);
    }

    [Fact]
    public async Task A_retry_loses_neither_a_concurrent_create_nor_a_concurrent_update()
    {
        var seen = new List<int>();
        await _api.RetryOnConflictAsync(Key, current =>
        {
            seen.Add(CountOf(current));
            if (seen.Count == 1) _api.Create(Key.Resource, Counter(10));
            if (seen.Count == 2) _api.Patch(Key, Counter(20));
            return IncrementAsync(current);
        }, Stop);

        Assert.Equal([0, 10, 20], seen);
        Assert.Equal(21, CountOf(_api.Find(Key)));
    }

    [Theory]
    [InlineData(409, "Conflict", 3)]
    [InlineData(422, "Invalid", 1)]
    public async Task Only_conflicts_are_retried_and_only_up_to_the_limit(int code, string reason, int attemptCount)
    {
        _api.Reject = (_, _) => new ApiException(new ApiStatus(code, reason, "rejected"));
        await Assert.ThrowsAsync<ApiException>(
            () => _api.RetryOnConflictAsync(Key, IncrementAsync, Stop, retriesMax: 2));
        Assert.Equal(attemptCount, _api.AttemptedWrites.Count);
    }

    private static JsonObject Counter(int count) => new()
    {
        ["metadata"] = new JsonObject { ["name"] = Key.Name },
        ["data"] = new JsonObject { ["count"] = $"{count}" },
    };

    private static int CountOf(ResourceObject? item) =>
        item is null ? 0 : int.Parse(item.ToDocument().Text("data", "count"));

    private Task<ResourceObject> IncrementAsync(ResourceObject? current)
    {
        var next = Counter(CountOf(current) + 1);
        if (current is null) return _api.CreateAsync(Key.Resource, "ns", JsonBytes.Of(next), WriteQuery.Default, Stop);
        next.Metadata()["resourceVersion"] = $"{current.ResourceVersion}";
        return _api.MergePatchAsync(Key, next, Stop);
    }
}
