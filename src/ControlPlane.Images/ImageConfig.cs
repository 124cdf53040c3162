using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace ControlPlane.Images;

/// <summary>An OCI image configuration: the execution parameters and the layers.</summary>
internal sealed record ImageConfig
{
    [JsonPropertyName("config")]
    public ImageExecConfig Program { get; init => field = value ?? new(); } = new();

    public string? Architecture { get; init; }

    public string? Os { get; init; }

    public ImageRoot? Rootfs { get; init; }

    /// <summary>The diff IDs (digests of the uncompressed layers), from the lowest to the highest.</summary>
    /// <exception cref="InvalidDataException">One is not a SHA-256 digest.</exception>
    [JsonIgnore]
    public IEnumerable<ContentDigest> Layers =>
        Rootfs is { DiffIds.IsDefault: false } ? Rootfs.DiffIds.Select(ContentDigest.Parse) : [];

    /// <exception cref="InvalidDataException">The JSON is not an image configuration.</exception>
    public static ImageConfig Parse(ReadOnlySpan<byte> json) =>
        ImageJson.Read(json, ImageJson.Default.ImageConfig, "configuration");
}

/// <summary>An image's execution parameters, which the pod spec can override.</summary>
internal sealed record ImageExecConfig
{
    /// <summary><c>user</c>, <c>uid</c>, <c>user:group</c> or <c>uid:gid</c>. Empty means root.</summary>
    [JsonPropertyName("User")]
    public string? User { get; init; }

    /// <summary><c>NAME=value</c>.</summary>
    [JsonPropertyName("Env")]
    public ImmutableArray<string> Variables { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonPropertyName("Entrypoint")]
    public ImmutableArray<string> EntryPoint { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonPropertyName("Cmd")]
    public ImmutableArray<string> Arguments { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>
    /// Paths that stay writable with a read-only root, sorted. They are not normalized, so they may be relative or
    /// contain <c>..</c>.
    /// </summary>
    [JsonPropertyName("Volumes")]
    [JsonConverter(typeof(KeySetConverter))]
    public ImmutableArray<string> Volumes { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Such as <c>80/tcp</c>, or <c>80</c>.</summary>
    [JsonPropertyName("ExposedPorts")]
    [JsonConverter(typeof(KeySetConverter))]
    public ImmutableArray<string> ExposedPorts { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonPropertyName("WorkingDir")]
    public string? WorkingDirectory { get; init; }

    /// <summary>A signal name such as <c>SIGQUIT</c>, or a number. Null means SIGTERM.</summary>
    [JsonPropertyName("StopSignal")]
    public string? StopSignal { get; init; }

    /// <summary>
    /// Returns the command line. A pod's <c>command</c> replaces both Entrypoint and Cmd; <c>args</c> replaces only
    /// Cmd.
    /// </summary>
    public ImmutableArray<string> BuildArgv(ImmutableArray<string> command, ImmutableArray<string> args) =>
        command.IsEmpty ? [.. EntryPoint, .. args.IsEmpty ? Arguments : args] : [.. command, .. args];
}

internal sealed record ImageRoot([property: JsonPropertyName("diff_ids")] ImmutableArray<string> DiffIds);
