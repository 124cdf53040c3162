using System.Collections.Immutable;
using System.Reflection;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>
/// The reconcilers of a plug-in: every <see cref="IReconciler{T}"/> with a parameterless constructor, sorted by name.
/// Discovered by reflection, so no registration is needed.
/// </summary>
public sealed class ReconcilerSet
{
    private readonly ImmutableArray<Entry> _entries;

    private ReconcilerSet(ImmutableArray<Entry> entries) => _entries = entries;

    /// <summary>The kinds that the reconcilers handle.</summary>
    public ImmutableArray<ResourceDescriptor> Kinds => [.. _entries.Select(entry => entry.Kind)];

    /// <summary>The interest of each reconciler.</summary>
    public ImmutableArray<Interest> Interests => [.. _entries.Select(entry => entry.Interest)];

    /// <summary>The names under which the reconcilers declare children, without the plug-in's.</summary>
    public ImmutableArray<string> Names => [.. _entries.Select(UniqueNameOf)];

    /// <summary>Discovers the reconcilers in an assembly.</summary>
    public static ReconcilerSet Of(Assembly assembly) => new(
    [
        .. from type in assembly.GetTypes()
           where type.GetConstructor(Type.EmptyTypes) is not null && !type.IsAbstract
           from contract in type.GetInterfaces()
           where contract.IsGenericType && contract.GetGenericTypeDefinition() == typeof(IReconciler<>)
           orderby type.FullName
           let entry = typeof(Entry<,>).MakeGenericType(contract.GenericTypeArguments[0], type)
           select (Entry)Activator.CreateInstance(entry)!,
    ]);

    /// <summary>Returns one factory of a plug-in's controller per reconciler.</summary>
    /// <param name="workers">The number of concurrent reconciles per controller.</param>
    public ImmutableArray<Func<ControllerContext, IController>> With(int workers, PluginContext plugin) =>
    [
        .. from entry in _entries
           // Two reconcilers of one kind have the same name by default, but must not share a finalizer or results.
           let isFirst = entry == _entries.First(other => other.Kind == entry.Kind && other.Name == entry.Name)
           let name = isFirst ? entry.Name : entry.Type.FullName!
           let annotation = ChildAnnotations.Of(PluginContext.SlugOf($"{plugin.Name}.{UniqueNameOf(entry)}"))
           select (Func<ControllerContext, IController>)(
               context => entry.Run(context, workers, plugin, name, annotation)),
    ];

    // No reconciler keeps a shared name, or a new one that sorts first would inherit another's children.
    private string UniqueNameOf(Entry entry) =>
        _entries.Count(other => other.Kind == entry.Kind && other.Name == entry.Name) == 1
            ? entry.Name
            : entry.Type.FullName!;

    private abstract class Entry
    {
        public abstract Type Type { get; }

        public abstract string Name { get; }

        public abstract ResourceDescriptor Kind { get; }

        public abstract Interest Interest { get; }

        public abstract IController Run(
            ControllerContext context, int workers, PluginContext plugin, string name, string childAnnotation);
    }

    private sealed class Entry<T, TReconciler> : Entry
        where T : class, IResource<T>
        where TReconciler : IReconciler<T>, new()
    {
        public override Type Type => typeof(TReconciler);

        public override string Name => TReconciler.Name;

        public override ResourceDescriptor Kind => T.Resource;

        public override Interest Interest => TReconciler.Interest;

        public override IController Run(
            ControllerContext context, int workers, PluginContext plugin, string name, string childAnnotation) =>
            new PluginController<T, TReconciler>(context, plugin, name, new(), workers)
            {
                ChildAnnotation = childAnnotation,
            };
    }
}
