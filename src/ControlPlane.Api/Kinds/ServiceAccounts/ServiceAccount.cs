using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.ServiceAccounts;

/// <summary>An identity that pods run as.</summary>
public sealed record ServiceAccount : IResource<ServiceAccount>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "serviceaccounts");

    public static JsonTypeInfo<ServiceAccount> TypeInfo =>
        field ??= KindJson.TypeInfo<ServiceAccount>(new ServiceAccountJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ImmutableArray<ObjectReference> Secrets { get; init => field = value.IsDefault ? [] : value; } = [];

    public bool? AutomountServiceAccountToken { get; init; }
}

[JsonSerializable(typeof(ServiceAccount))]
internal sealed partial class ServiceAccountJson : JsonSerializerContext;
