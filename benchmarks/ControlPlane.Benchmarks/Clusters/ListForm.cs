namespace ControlPlane.Benchmarks.Clusters;

/// <summary>One way in which clients list.</summary>
internal sealed record ListForm(string Name, string Accept, bool IsCompressed = false, string Query = "")
{
    public const string Json = "application/json";
    public const string Protobuf = "application/vnd.kubernetes.protobuf";

    private const string Meta = "g=meta.k8s.io;v=v1";

    /// <summary>The forms that return every object.</summary>
    public static IReadOnlyList<ListForm> Whole { get; } =
    [
        new("JSON", Json),
        new("JSON, gzip", Json, IsCompressed: true),
        new("protobuf", Protobuf),
        new("protobuf, gzip", Protobuf, IsCompressed: true),
        new("table", $"{Json};as=Table;{Meta}"),
        new("metadata, protobuf", $"{Protobuf};as=PartialObjectMetadataList;{Meta}"),
    ];

    /// <summary>The forms that return one app's pods, or none.</summary>
    public static IReadOnlyList<ListForm> Selective { get; } =
    [
        new("by label", Protobuf, Query: $"?labelSelector={ChartObjects.OneApp}"),
        new("by phase", Protobuf, Query: "?fieldSelector=status.phase%3DFailed"),
    ];

    /// <summary>Lists the collection, and returns the size of the response in bytes.</summary>
    public async Task<long> ListAsync(ApiConnection api, string path)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, path + Query);
        if (IsCompressed) request.Headers.AcceptEncoding.Add(new("gzip"));
        using var response = await api.SendAsync(request, Accept);
        if (IsCompressed && !response.Content.Headers.ContentEncoding.Contains("gzip"))
        {
            throw new InvalidOperationException($"the list of {path} is not compressed");
        }

        await using var body = await response.Content.ReadAsStreamAsync();
        var buffer = new byte[64 << 10];
        var size = 0L;
        while (await body.ReadAsync(buffer) is > 0 and var count) size += count;
        return size;
    }
}
