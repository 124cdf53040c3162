using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Metadata;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Finds the usual errors of the native compiler in seconds. It takes minutes itself.</summary>
public sealed partial class NativeCodeTests
{
    private const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Public | BindingFlags.NonPublic
        | BindingFlags.Instance | BindingFlags.Static;

    // The metadata tables of a call's operand, for a method of another assembly.
    private const byte MemberRef = 0x0A, MethodSpec = 0x2B;

    [Fact]
    public void Only_code_for_plug_ins_calls_a_method_that_needs_reflection_or_a_JIT()
    {
        var calls = (
            from project in Repository.Files("src", ".csproj").Select(Path.GetFileNameWithoutExtension)
            where project != "ControlPlane.PluginLoader"
            from type in Assembly.Load(project).GetTypes()
            from method in type.GetMembers(Declared).OfType<MethodBase>()
            from callee in CalleesOf(method)
            where callee.IsDefined(typeof(RequiresUnreferencedCodeAttribute), false)
                || callee.IsDefined(typeof(RequiresDynamicCodeAttribute), false)
            select $"{type.FullName}.{method.Name} calls {callee}").ToLookup(call => ForPlugins().IsMatch(call));

        Assert.NotEmpty(calls[true]);
        Assert.True(!calls[false].Any(), "cast an item of a JsonArray to JsonNode, and serialize with JsonBytes or a "
            + $"JsonSerializerContext:\n{string.Join('\n', calls[false].Distinct())}");
    }

    private static List<MethodBase> CalleesOf(MethodBase method)
    {
        var code = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        var callees = new List<MethodBase>();
        for (var at = 0; at + 4 < code.Length; at++)
        {
            if ((ILOpCode)code[at] is not (ILOpCode.Call or ILOpCode.Callvirt or ILOpCode.Newobj)) continue;
            if (code[at + 4] is not (MemberRef or MethodSpec)) continue;
            try
            {
                callees.Add(method.Module.ResolveMethod(
                    BitConverter.ToInt32(code, at + 1), method.DeclaringType!.GetGenericArguments(),
                    method.IsGenericMethod ? method.GetGenericArguments() : null)!);
            }
            catch (ArgumentException)
            {
                // These bytes are the operands of other instructions.
            }
        }

        return callees;
    }

    [GeneratedRegex(
        @"^ControlPlane\.(Plugin(Loader)?|Controllers\.Runtime\.Plugins|Api\.(Records|Views\.ListSupport))\.")]
    private static partial Regex ForPlugins();
}
