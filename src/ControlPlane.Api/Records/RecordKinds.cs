using System.Collections.Immutable;
using System.Reflection;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Records;

/// <summary>Finds the custom kinds that an assembly declares as records.</summary>
public static class RecordKinds
{
    /// <summary>
    /// Returns the CustomResourceDefinition of each <see cref="Custom{TSelf,TSpec,TStatus}"/> in an assembly, sorted by
    /// type name. External kinds have none.
    /// </summary>
    /// <exception cref="ArgumentException">A record is not a valid kind.</exception>
    public static ImmutableArray<Manifest> DefinitionsIn(Assembly assembly) =>
    [
        .. from type in assembly.GetTypes()
           orderby type.FullName
           where type is { IsAbstract: false, BaseType: { IsGenericType: true } custom }
               && custom.GetGenericTypeDefinition() == typeof(Custom<,,>)
               && type.GetCustomAttribute<ResourceAttribute>() is not { IsExternal: true }
           let parts = type.BaseType!.GenericTypeArguments
           select RecordDefinition.Of(parts[0], parts[1], parts[2]),
    ];
}
