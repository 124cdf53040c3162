using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Records;

/// <summary>
/// The base record for an external kind whose content is read as JSON.
/// <code>
/// [Resource("cert-manager.io/v1", "certificates", IsExternal = true)]
/// public sealed record Certificate : Unstructured&lt;Certificate&gt;;
/// </code>
/// </summary>
/// <remarks>The JSON is shared with the cache. Use <c>DeepClone</c> before you change it.</remarks>
/// <typeparam name="TSelf">The derived record.</typeparam>
public abstract record Unstructured<TSelf> : IResource<TSelf> where TSelf : Unstructured<TSelf>
{
    /// <summary>The kind's descriptor.</summary>
    /// <exception cref="ArgumentException">The record has no valid <c>[Resource]</c> attribute.</exception>
    public static ResourceDescriptor Resource => field ??= RecordDefinition.DescriptorOf(typeof(TSelf));

    public static JsonTypeInfo<TSelf> TypeInfo =>
        field ??= KindJson.TypeInfo<TSelf>(new DefaultJsonTypeInfoResolver());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary>The <c>spec</c>, or null if the object has none.</summary>
    public JsonObject? Spec { get; init; }

    /// <summary>The <c>status</c>, or null if the object has none.</summary>
    public JsonObject? Status { get; init; }

    /// <summary>The other top-level fields by JSON name, such as a Role's <c>rules</c>.</summary>
    [JsonExtensionData]
    public IDictionary<string, JsonElement> OtherFields { get; init; } = new Dictionary<string, JsonElement>();
}
