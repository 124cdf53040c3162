using System.Collections.Immutable;
using System.Reflection;
using ControlPlane.Api.Control;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers;

/// <summary>
/// The reconcilers of an assembly: every <see cref="IReconciler{T}"/> with a parameterless constructor, sorted by name.
/// Discovered by reflection, so no registration is needed.
/// </summary>
public sealed class ReconcilerSet
{
    private readonly ImmutableArray<ControllerFactory> _reconcilers;

    private ReconcilerSet(ImmutableArray<ControllerFactory> reconcilers, ImmutableArray<ResourceDescriptor> kinds)
    {
        _reconcilers = reconcilers;
        Kinds = kinds;
    }

    private delegate IController ControllerFactory(ControllerContext context, int workers);

    /// <summary>The kinds that the reconcilers handle.</summary>
    public ImmutableArray<ResourceDescriptor> Kinds { get; }

    /// <summary>Discovers the reconcilers in an assembly.</summary>
    /// <param name="wrapper">
    /// An optional open generic type, parameterized by kind and reconciler, that runs in place of each reconciler.
    /// </param>
    public static ReconcilerSet Of(Assembly assembly, Type? wrapper = null)
    {
        var found =
            (from type in assembly.GetTypes()
             where type.GetConstructor(Type.EmptyTypes) is not null && !type.IsAbstract
             from contract in type.GetInterfaces()
             where contract.IsGenericType && contract.GetGenericTypeDefinition() == typeof(IReconciler<>)
             orderby type.FullName
             let kind = contract.GenericTypeArguments[0]
             select (Kind: kind, Reconciler: wrapper?.MakeGenericType(kind, type) ?? type)).ToList();
        return new(
            [.. found.Select(
                pair => Generic(nameof(Run), pair.Kind, pair.Reconciler).CreateDelegate<ControllerFactory>())],
            [.. found.Select(pair => (ResourceDescriptor)Generic(nameof(KindOf), pair.Kind).Invoke(null, null)!)]);
    }

    /// <summary>Returns one controller factory per reconciler, to be called once per term.</summary>
    /// <param name="workers">The number of concurrent reconciles per controller.</param>
    public ImmutableArray<Func<ControllerContext, IController>> With(int workers) =>
        [.. _reconcilers.Select(make => (Func<ControllerContext, IController>)(context => make(context, workers)))];

    private static MethodInfo Generic(string method, params Type[] types) => typeof(ReconcilerSet)
        .GetMethod(method, BindingFlags.NonPublic | BindingFlags.Static)!.MakeGenericMethod(types);

    private static ReconcilerController<T, TReconciler> Run<T, TReconciler>(ControllerContext context, int workers)
        where T : class, IResource<T>
        where TReconciler : IReconciler<T>, new() =>
        new(context, new(), workers);

    private static ResourceDescriptor KindOf<T>() where T : class, IResource<T> => T.Resource;
}
