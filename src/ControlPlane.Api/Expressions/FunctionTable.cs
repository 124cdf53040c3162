using System.Collections.Frozen;
using System.Collections.Immutable;

namespace ControlPlane.Api.Expressions;

/// <summary>All functions available to expressions: the CEL standard library and Kubernetes' extensions.</summary>
internal static class FunctionTable
{
    private static readonly FrozenDictionary<string, ImmutableArray<Function>> ByName = new[]
    {
        OperatorFunctions.All, ConversionFunctions.All, StringFunctions.All, PatternFunctions.All, ListFunctions.All,
        TimeFunctions.All, QuantityFunctions.All, NetworkFunctions.All, OptionalFunctions.All,
        FormatFunctions.All, VersionFunctions.All, AuthorizerFunctions.All,
    }.SelectMany(functions => functions).GroupBy(KeyOf).ToFrozenDictionary(
        overloads => overloads.Key, overloads => overloads.ToImmutableArray());

    /// <summary>Returns the overloads of a function or method, or an empty array if the name is unknown.</summary>
    public static ImmutableArray<Function> Find(string name, bool isMethod) =>
        ByName.GetValueOrDefault(isMethod ? "." + name : name, []);

    /// <summary>Returns the names of all functions, or of all methods.</summary>
    public static IEnumerable<string> Names(bool areMethods) =>
        ByName.Values.Where(overloads => overloads[0].IsMethod == areMethods).Select(overloads => overloads[0].Name);

    private static string KeyOf(Function function) => function.IsMethod ? "." + function.Name : function.Name;
}
