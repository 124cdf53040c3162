using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Client;
using ControlPlane.Harness;
using ControlPlane.Plugin;

namespace ControlPlane.Tests.Architecture;

/// <summary>A public type can never be removed once it is released, so each new one needs a reason.</summary>
public sealed class PublicTypeTests
{
    // Unreleased types that belong to no kind. Say in a comment what a plug-in does with each.
    private static readonly Type[] NeededByPlugIns = [];

    private static readonly Type[] PublicTypes =
    [
        .. typeof(IResource).Assembly.GetExportedTypes(),
        .. typeof(ApiAddresses).Assembly.GetExportedTypes(),
        .. typeof(VolumeMoveResource).Assembly.GetExportedTypes(),
    ];

    [Fact]
    public void Every_new_public_type_is_part_of_a_kind_or_needed_by_plug_ins()
    {
        string[] projects = ["Api", "Client", "Plugin"];
        var released = projects
            .SelectMany(project => Repository.Read($"src/ControlPlane.{project}/PublicAPI.Shipped.txt").Split('\n'))
            .ToHashSet();
        var unexplained = OutsideOfKinds().Except(NeededByPlugIns).Select(ApiName).Except(released);
        Assert.Empty(unexplained.Select(name => $"make {name} internal, or list it in {nameof(NeededByPlugIns)}"));
    }

    [Fact]
    public void The_types_of_fields_are_part_of_a_kind_and_helpers_beside_them_are_not()
    {
        var outside = OutsideOfKinds().ToList();
        Assert.Contains(typeof(AcmeHost), outside);
        Assert.DoesNotContain(typeof(VolumeDevice), outside);
        Assert.DoesNotContain(typeof(VolumeMoveResource), outside);
    }

    private static IEnumerable<Type> OutsideOfKinds()
    {
        var ours = PublicTypes.ToHashSet();
        var parts = new HashSet<Type>();
        foreach (var kind in PublicTypes.Where(typeof(IResource).IsAssignableFrom)) Visit(kind);

        // The compiler generates types with such names for extension blocks.
        return PublicTypes.Except(parts).Where(type => !type.Name.StartsWith('<'));

        void Visit(Type type)
        {
            if (!parts.Add(type)) return;
            foreach (var argument in type.GenericTypeArguments) Visit(argument);
            if (type.GetElementType() is { } element) Visit(element);
            if (!ours.Contains(type)) return;
            foreach (var property in type.GetProperties())
            {
                if (property.SetMethod is { IsStatic: false }) Visit(property.PropertyType);
            }
        }
    }

    /// <summary>Returns the name in PublicAPI.Shipped.txt, such as <c>Namespace.Outer&lt;T&gt;.Inner</c>.</summary>
    private static string ApiName(Type type)
    {
        var scope = type.DeclaringType is { } outer ? ApiName(outer) : type.Namespace;
        var name = $"{scope}.{type.Name.Split('`')[0]}";
        var inheritedCount = type.DeclaringType?.GetGenericArguments().Length ?? 0;
        var parameters = type.GetGenericArguments().Skip(inheritedCount).Select(parameter => parameter.Name).ToList();
        return parameters.Count == 0 ? name : $"{name}<{string.Join(", ", parameters)}>";
    }
}
