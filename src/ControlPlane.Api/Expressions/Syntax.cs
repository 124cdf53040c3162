using System.Collections.Immutable;

namespace ControlPlane.Api.Expressions;

/// <summary>A node of the syntax tree.</summary>
/// <param name="Position">The index of its first character, or of its operator.</param>
/// <param name="Depth">The height of the subtree, which is the recursion depth needed to visit it.</param>
internal closed record Syntax(int Position, int Depth);

internal sealed record LiteralSyntax(int Position, object? Value) : Syntax(Position, 1);

internal sealed record NameSyntax(int Position, string Name) : Syntax(Position, 1);

/// <summary>A field selection: <c>a.b</c>, or the optional form <c>a.?b</c>.</summary>
internal sealed record FieldSyntax(int Position, Syntax Operand, string Name, bool IsOptional)
    : Syntax(Position, Operand.Depth + 1);

/// <summary>A call of a function, method, macro or operator such as <c>_+_</c>.</summary>
/// <param name="Receiver">The receiver of a method call, otherwise null.</param>
internal sealed record CallSyntax(int Position, Syntax? Receiver, string Name, ImmutableArray<Syntax> Arguments)
    : Syntax(Position, 1 + Math.Max(Receiver?.Depth ?? 0, ListSyntax.DepthOf(Arguments)));

/// <param name="Optional">The indexes of optional items, which are omitted if empty.</param>
internal sealed record ListSyntax(int Position, ImmutableArray<Syntax> Items, ImmutableHashSet<int> Optional)
    : Syntax(Position, 1 + DepthOf(Items))
{
    public static int DepthOf(ImmutableArray<Syntax> parts) =>
        parts.IsEmpty ? 0 : parts.Max(part => part.Depth);
}

/// <param name="Parts">Alternating keys and values.</param>
/// <param name="Optional">The indexes of optional entries, which are omitted if their value is empty.</param>
internal sealed record MapSyntax(int Position, ImmutableArray<Syntax> Parts, ImmutableHashSet<int> Optional)
    : Syntax(Position, 1 + ListSyntax.DepthOf(Parts));
