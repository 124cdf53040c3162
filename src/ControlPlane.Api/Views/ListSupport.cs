using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Views;

/// <summary>What <see cref="KindJson"/> needs for an <see cref="ImmutableArray{T}"/> of some element type.</summary>
/// <param name="Unset">The default value, boxed.</param>
/// <param name="Empty">The empty list, boxed.</param>
internal abstract record ListSupport(JsonConverter Converter, object Unset, object Empty)
{
    public static ListSupport For(Type element) => Precompiled(element) ?? (RuntimeFeature.IsDynamicCodeSupported
        ? (ListSupport)Activator.CreateInstance(typeof(Of<>).MakeGenericType(element))!
        : throw new NotSupportedException($"a view has a list of {element}; add the type to {nameof(ListSupport)}"));

    /// <summary>Returns null for a value type that a native binary has no code for.</summary>
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "All classes share the code of Of<string>.")]
    public static ListSupport? Precompiled(Type element)
    {
        if (element == typeof(int)) return new Of<int>();
        if (element == typeof(long)) return new Of<long>();
        if (element == typeof(JsonElement)) return new Of<JsonElement>();
        if (element == typeof(string)) return new Of<string>();
        if (element.IsValueType) return null;
        return (ListSupport)Activator.CreateInstance(typeof(Of<>).MakeGenericType(element))!;
    }

    private sealed record Of<T>()
        : ListSupport(new NullAsEmptyConverter<T>(), default(ImmutableArray<T>), ImmutableArray<T>.Empty);
}
