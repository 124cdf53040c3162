using MessagePack;

namespace ControlPlane.ApiServer.Live;

/// <summary>The part of a hub method's argument that names a kind.</summary>
public abstract record KindRequest
{
    /// <summary>The kind, such as <c>Pod</c>. An alternative to <see cref="Resource"/>.</summary>
    [Key("kind")]
    public string? Kind { get; init; }

    /// <summary>
    /// The resource, such as <c>pods</c>, <c>po</c> or <c>jobs.batch</c>. An alternative to <see cref="Kind"/>.
    /// </summary>
    [Key("resource")]
    public string? Resource { get; init; }

    /// <summary>The API version, such as <c>batch/v1</c>. Optional if the kind or resource is unambiguous.</summary>
    [Key("apiVersion")]
    public string? ApiVersion { get; init; }
}
