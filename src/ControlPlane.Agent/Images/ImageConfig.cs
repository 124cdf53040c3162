using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace ControlPlane.Agent.Images;

/// <summary>The description of an image: the program in it, and its layers.</summary>
internal sealed record ImageConfig
{
    [JsonPropertyName("config")]
    public ImageProgram Program { get; init => field = value ?? new(); } = new();

    public string? Architecture { get; init; }

    public string? Os { get; init; }

    public ImageRoot? Rootfs { get; init; }

    /// <summary>The digests of the layers when unpacked, from the lowest to the highest.</summary>
    /// <exception cref="InvalidDataException">One cannot be checked.</exception>
    [JsonIgnore]
    public IEnumerable<ContentDigest> Layers =>
        Rootfs is { DiffIds.IsDefault: false } ? Rootfs.DiffIds.Select(ContentDigest.Parse) : [];

    /// <exception cref="InvalidDataException">Not the configuration of an image.</exception>
    public static ImageConfig Parse(ReadOnlySpan<byte> json) =>
        ImageJson.Read(json, ImageJson.Default.ImageConfig, "configuration");
}

/// <summary>The start of a container when its pod says nothing else.</summary>
internal sealed record ImageProgram
{
    /// <summary><c>user</c>, <c>uid</c>, <c>user:group</c> or <c>uid:gid</c>; empty: root.</summary>
    [JsonPropertyName("User")]
    public string? User { get; init; }

    /// <summary><c>NAME=value</c>.</summary>
    [JsonPropertyName("Env")]
    public ImmutableArray<string> Variables { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonPropertyName("Entrypoint")]
    public ImmutableArray<string> EntryPoint { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonPropertyName("Cmd")]
    public ImmutableArray<string> Arguments { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Paths that get a writable directory even with a read-only root, sorted. As the image wrote them: they
    /// may be relative or contain <c>..</c>.</summary>
    [JsonPropertyName("Volumes")]
    [JsonConverter(typeof(KeySetConverter))]
    public ImmutableArray<string> Volumes { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonPropertyName("WorkingDir")]
    public string? WorkingDirectory { get; init; }

    /// <summary><c>SIGQUIT</c> or a number; null: SIGTERM.</summary>
    [JsonPropertyName("StopSignal")]
    public string? StopSignal { get; init; }

    /// <summary>The words to run. A pod's <c>command</c> replaces the entry point and its arguments; <c>args</c>
    /// replace the arguments only.</summary>
    public ImmutableArray<string> Words(ImmutableArray<string> command, ImmutableArray<string> args) =>
        command.IsEmpty ? [.. EntryPoint, .. args.IsEmpty ? Arguments : args] : [.. command, .. args];
}

internal sealed record ImageRoot([property: JsonPropertyName("diff_ids")] ImmutableArray<string> DiffIds);
