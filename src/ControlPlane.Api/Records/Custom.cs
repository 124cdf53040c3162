using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Records;

/// <summary>
/// The base record for a plug-in's custom kind. The CustomResourceDefinition is generated from the record types.
/// <code>
/// [Resource("example.dev/v1", "websites")]
/// public sealed record Website : Custom&lt;Website, WebsiteSpec, WebsiteStatus&gt;;
/// </code>
/// </summary>
/// <typeparam name="TSelf">The derived record.</typeparam>
/// <typeparam name="TSpec">The fields that users set.</typeparam>
/// <typeparam name="TStatus">The fields that the controller sets.</typeparam>
public abstract record Custom<TSelf, TSpec, TStatus> : IResource<TSelf>
    where TSelf : Custom<TSelf, TSpec, TStatus>
    where TSpec : class
    where TStatus : class
{
    // Initialized lazily, because a TypeInitializationException would hide the real error message.
    private static ResourceDescriptor? _resource;
    private static CachedTypeInfo? _cached;

    /// <summary>The kind's descriptor.</summary>
    /// <exception cref="ArgumentException">The record has no valid <c>[Resource]</c> attribute.</exception>
    public static ResourceDescriptor Resource => _resource ??= RecordDefinition.DescriptorOf(typeof(TSelf));

    public static JsonTypeInfo<TSelf> TypeInfo
    {
        get
        {
            var edition = RecordCode.ReloadCount;
            if (_cached is { } known && known.Edition == edition) return known.TypeInfo;
            var made = KindJson.TypeInfo<TSelf>(new DefaultJsonTypeInfoResolver(), new JsonStringEnumConverter());
            _cached = new(edition, made);
            return made;
        }
    }

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary>The desired state. Never null in an object returned by the server.</summary>
    public TSpec Spec { get; init; } = null!;

    /// <summary>The observed state, or null until a controller sets it.</summary>
    public TStatus? Status { get; init; }

    /// <summary>Generates the kind's CustomResourceDefinition.</summary>
    /// <exception cref="ArgumentException">A field's type has no JSON schema, or a name is invalid.</exception>
    public static Manifest Definition() => RecordDefinition.Of(typeof(TSelf), typeof(TSpec), typeof(TStatus));

    private sealed record CachedTypeInfo(int Edition, JsonTypeInfo<TSelf> TypeInfo);
}
