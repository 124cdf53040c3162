using System.Collections.Immutable;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Patterns;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Api.Expressions;

/// <summary>Type-checks a CEL expression and compiles it to closures. Use one instance per expression.</summary>
internal sealed class Compiler
{
    private readonly List<(string Name, CelType Type)> _variables;
    private readonly bool _isStrict;

    // True inside the arguments of format(), whose lists may mix types.
    private bool _isFormatting;

    public Compiler(IEnumerable<(string Name, CelType Type)> variables, bool isStrict)
    {
        _variables = [.. variables];
        _isStrict = isStrict;
    }

    /// <summary>The first compile error, or null.</summary>
    public CelCompileError? Error { get; private set; }

    /// <summary>The maximum number of variables in scope at once.</summary>
    public int SlotCount { get; private set; }

    /// <summary>The names of the variables that the expression reads.</summary>
    public HashSet<string> Used { get; } = [];

    /// <returns>Null on error. See <see cref="Error"/>.</returns>
    public TypedEvaluator? Compile(Syntax syntax)
    {
        SlotCount = Math.Max(SlotCount, _variables.Count);
        return syntax switch
        {
            LiteralSyntax literal => new(Evaluators.Constant(literal.Value), CelType.Of(Values.KindOf(literal.Value))),
            NameSyntax name => CompileName(name),
            FieldSyntax field => CompileField(field),
            ListSyntax list => CompileList(list),
            MapSyntax map => CompileMap(map),
            _ => CompileCall((CallSyntax)syntax),
        };
    }

    private TypedEvaluator? Fail(Syntax at, string problem)
    {
        Error ??= new(at.Position, problem);
        return null;
    }

    private TypedEvaluator? CompileName(NameSyntax name)
    {
        var slot = _variables.FindLastIndex(variable => variable.Name == name.Name);
        if (slot >= 0)
        {
            Used.Add(name.Name);
            return new(Evaluators.Variable(slot), _variables[slot].Type);
        }

        if (TypeNamed(name.Name) is { } type) return new(Evaluators.Constant(type), CelType.Of(CelKind.Type));
        var near = Nearest.To(name.Name, _variables.Select(variable => variable.Name));
        return Fail(name, $"undeclared reference to '{name.Name}' (in container '')"
            + (near is null ? "" : $": did you mean '{near}'?"));
    }

    private static CelType? TypeNamed(string name) => name switch
    {
        "list" => CelType.List(CelType.Dyn),
        "map" => CelType.Map(CelType.Dyn, CelType.Dyn),
        "optional_type" => CelType.Optional(CelType.Dyn),
        "google.protobuf.Timestamp" => CelType.Of(CelKind.Timestamp),
        "google.protobuf.Duration" => CelType.Of(CelKind.Duration),
        "net.IP" => CelType.Of(CelKind.Ip),
        "net.CIDR" => CelType.Of(CelKind.Cidr),
        "duration" or "timestamp" or "dyn" or "quantity" or "ip" or "cidr" or "url" or "format" or "semver" => null,
        _ => CelType.Named(name),
    };

    // Returns a dotted name such as "a.b.c", or null if this is not one or "a" is a variable.
    private string? QualifiedName(Syntax? syntax) => syntax switch
    {
        NameSyntax name when _variables.TrueForAll(variable => variable.Name != name.Name) => name.Name,
        FieldSyntax { IsOptional: false } field when QualifiedName(field.Operand) is { } owner =>
            $"{owner}.{field.Name}",
        _ => null,
    };

    private TypedEvaluator? CompileField(FieldSyntax field)
    {
        if (QualifiedName(field) is { } name && TypeNamed(name) is { } type)
        {
            return new(Evaluators.Constant(type), CelType.Of(CelKind.Type));
        }

        // A variable can have a dotted name, such as authorizer.requestResource.
        if (field is { IsOptional: false, Operand: NameSyntax prefix }
            && _variables.Exists(variable => variable.Name == $"{prefix.Name}.{field.Name}"))
        {
            return CompileName(prefix with { Name = $"{prefix.Name}.{field.Name}" });
        }

        if (Compile(field.Operand) is not { } owner || FindField(field, owner.Type) is not { } found) return null;
        var isOptional = field.IsOptional || owner.Type.Kind == CelKind.Optional;
        return new(Evaluators.Field(owner.Code, found.Name, field.IsOptional),
            isOptional ? CelType.Optional(found.Type) : found.Type);
    }

    private (string Name, CelType Type)? FindField(FieldSyntax field, CelType owner)
    {
        if (owner.Kind == CelKind.Optional) owner = owner.Element;
        switch (owner.Kind)
        {
            case CelKind.Dyn:
                return (field.Name, CelType.Dyn);
            case CelKind.Map:
                return (field.Name, owner.Element);
            case CelKind.Object:
                var name = FieldNames.Unescape(field.Name);
                if (owner.Fields.TryGetValue(name, out var type)) return (name, type);
                var near = Nearest.To(name, owner.Fields.Keys);
                Fail(field, $"undefined field '{field.Name}'"
                    + (near is null ? "" : $": did you mean '{FieldNames.Escape(near)}'?"));
                return null;
            default:
                Fail(field, $"type '{owner}' does not support field selection");
                return null;
        }
    }

    private TypedEvaluator? CompileList(ListSyntax list)
    {
        if (CompileAll(list.Items) is not { } items) return null;
        var types = items.Select((item, index) => list.Optional.Contains(index) ? Inner(item.Type) : item.Type);
        if (!IsHomogeneous(list, types.Where((type, index) => IsTyped(type, list.Optional, index)))) return null;
        return new(Evaluators.List([.. items.Select(item => item.Code)], list.Optional),
            CelType.List(CommonType(types)));
    }

    private TypedEvaluator? CompileMap(MapSyntax map)
    {
        if (CompileAll(map.Parts) is not { } parts) return null;
        var keys = parts.Where((_, index) => index % 2 == 0).Select(part => part.Type);
        var values = parts.Where((_, index) => index % 2 == 1)
            .Select((part, index) => map.Optional.Contains(index) ? Inner(part.Type) : part.Type);
        var typed = values.Where((type, index) => IsTyped(type, map.Optional, index));
        if (!IsHomogeneous(map, keys) || !IsHomogeneous(map, typed)) return null;
        return new(Evaluators.Map([.. parts.Select(part => part.Code)], map.Optional),
            CelType.Map(CommonType(keys), CommonType(values)));
    }

    // optional.none() fits any type.
    private static bool IsTyped(CelType type, ImmutableHashSet<int> optional, int index) =>
        type.Kind != CelKind.Dyn || !optional.Contains(index);

    private bool IsHomogeneous(Syntax literal, IEnumerable<CelType> types)
    {
        if (!_isStrict || _isFormatting) return true;
        foreach (var (first, other) in types.Zip(types.Skip(1)))
        {
            if (first.Kind == other.Kind && first.IsAssignableFrom(other, [])) continue;
            Fail(literal, $"expected type '{first}' but found '{other}': wrap each element in dyn() to mix types");
            return false;
        }

        return true;
    }

    private static CelType Inner(CelType type) => type.Kind == CelKind.Optional ? type.Element : CelType.Dyn;

    private static CelType CommonType(IEnumerable<CelType> types) =>
        types.Aggregate((CelType?)null, (one, other) => one is null ? other : one.Unify(other)) ?? CelType.Dyn;

    private ImmutableArray<TypedEvaluator>? CompileAll(ImmutableArray<Syntax> parts)
    {
        var compiled = ImmutableArray.CreateBuilder<TypedEvaluator>(parts.Length);
        foreach (var part in parts)
        {
            if (Compile(part) is not { } one) return null;
            compiled.Add(one);
        }

        return compiled.MoveToImmutable();
    }

    private TypedEvaluator? CompileCall(CallSyntax call)
    {
        switch (call.Name)
        {
            case "_&&_" or "_||_":
                return CompileLogic(call);
            case "_?_:_":
                return CompileCondition(call);
            case "has" when call.Receiver is null:
                return CompileHas(call);
        }

        if (IsComprehension(call)) return CompileComprehension(call);
        if (QualifiedName(call.Receiver) is { } space
            && FunctionTable.Find($"{space}.{call.Name}", false) is [_, ..] known)
        {
            return CompileAll(call.Arguments) is { } given ? ResolveOverload(call, known, given) : null;
        }

        var isMethod = call.Receiver is not null;
        var functions = FunctionTable.Find(call.Name, isMethod);
        if (functions.IsEmpty)
        {
            var near = Nearest.To(call.Name, FunctionTable.Names(isMethod));
            return Fail(call, $"undeclared reference to '{call.Name}' (in container '')"
                + (near is null ? ": there is no such function" : $": did you mean '{near}'?"));
        }

        var wasFormatting = _isFormatting;
        _isFormatting |= call.Name == "format";
        var arguments = CompileAll(isMethod ? [call.Receiver!, .. call.Arguments] : call.Arguments);
        _isFormatting = wasFormatting;
        return arguments is { } compiled ? ResolveOverload(call, functions, compiled) : null;
    }

    private TypedEvaluator? ResolveOverload(
        CallSyntax call, ImmutableArray<Function> functions, ImmutableArray<TypedEvaluator> arguments)
    {
        var fitting = ImmutableArray.CreateBuilder<Function>();
        CelType? result = null;
        foreach (var function in functions)
        {
            var bound = new Dictionary<string, CelType>();
            if (function.Parameters.Length != arguments.Length
                || (function.IsForDynOnly && arguments[^1].Type.Kind != CelKind.Dyn)
                || !function.Parameters.Zip(arguments).All(
                    pair => pair.First.IsAssignableFrom(pair.Second.Type, bound)))
            {
                continue;
            }

            fitting.Add(function);
            var one = function.Result.Substitute(bound);
            result = result is null ? one : result.Unify(one);
        }

        if (result is null)
        {
            var given = string.Join(", ", arguments.Select(argument => argument.Type));
            var wanted = string.Join("; ", functions.Take(4).Select(function => function.Signature));
            return Fail(call, $"found no matching overload for '{call.Name}' applied to '({given})': use {wanted}"
                + (functions.Length > 4 ? " …" : ""));
        }

        if (_isStrict && fitting.All(function => function.Replacement is not null))
        {
            return Fail(call, $"Kubernetes has no function {fitting[0].Signature}: {fitting[0].Replacement}");
        }

        if (_isStrict && call is { Receiver: null, Arguments: [LiteralSyntax { Value: string text }] }
            && ((call.Name == "duration" && !GoDuration.TryParse(text, out _))
                || (call.Name == "timestamp" && !Timestamps.TryParse(text, out _))))
        {
            return Fail(call, $"invalid {call.Name} argument: write it as in duration('1h30m') or"
                + " timestamp('2026-01-02T03:04:05Z')");
        }

        var codes = arguments.Select(argument => argument.Code).ToArray();
        return TryPrecompilePattern(call, fitting[0], codes)
            ? new(Evaluators.Call(fitting.ToImmutable(), [.. codes]), result) : null;
    }

    // Compiles a literal regular expression once, at compile time.
    private bool TryPrecompilePattern(CallSyntax call, Function function, Evaluator[] codes)
    {
        var parts = call.Receiver is null || !function.IsMethod ? call.Arguments : [call.Receiver, .. call.Arguments];
        if (function.PatternIndex < 0
            || parts[function.PatternIndex] is not LiteralSyntax { Value: string text } literal)
        {
            return true;
        }

        var problem = $"longer than {PatternFunctions.LengthMax} characters";
        if (text.Length > PatternFunctions.LengthMax
            || (_isStrict ? Pattern.Parse(text, out problem) : Pattern.ParseStored(text)) is not { } pattern)
        {
            Fail(literal, "invalid matches argument: use a regular expression in RE2's syntax"
                + (_isStrict ? $" ({problem})" : ""));
            return false;
        }

        codes[function.PatternIndex] = Evaluators.Constant(pattern);
        return true;
    }

    private TypedEvaluator? CompileLogic(CallSyntax call)
    {
        if (CompileAll(call.Arguments) is not { } parts) return null;
        for (var i = 0; i < parts.Length; i++)
        {
            if (parts[i].Type.Kind is CelKind.Bool or CelKind.Dyn) continue;
            return Fail(call.Arguments[i], $"expected type 'bool' but found '{parts[i].Type}'");
        }

        return new(Evaluators.Logic([.. parts.Select(part => part.Code)], call.Name == "_||_"), CelType.Bool);
    }

    private TypedEvaluator? CompileCondition(CallSyntax call)
    {
        if (CompileAll(call.Arguments) is not [var condition, var yes, var no]) return null;
        if (_isStrict && !yes.Type.IsAssignableFrom(no.Type, []) && !no.Type.IsAssignableFrom(yes.Type, []))
        {
            return Fail(call, $"found no matching overload for '_?_:_' applied to '({condition.Type}, {yes.Type},"
                + $" {no.Type})': both branches must have the same type");
        }

        return condition.Type.Kind is CelKind.Bool or CelKind.Dyn
            ? new(Evaluators.Condition(condition.Code, yes.Code, no.Code), yes.Type.Unify(no.Type))
            : Fail(call, $"expected type 'bool' but found '{condition.Type}'");
    }

    private TypedEvaluator? CompileHas(CallSyntax call)
    {
        if (call.Arguments is not [FieldSyntax { IsOptional: false } field])
        {
            return Fail(call, "invalid argument to has() macro: name a field, as in has(self.field)");
        }

        return Compile(field.Operand) is { } owner && FindField(field, owner.Type) is { } found
            ? new(Evaluators.HasField(owner.Code, found.Name), CelType.Bool)
            : null;
    }

    private static bool IsComprehension(CallSyntax call) => (call.Name, call.Arguments.Length) switch
    {
        _ when call.Receiver is null => false,
        ("all" or "exists" or "exists_one" or "existsOne", 2 or 3) => true,
        ("map", 2 or 3) or ("filter", 2) => true,
        ("transformList" or "transformMap" or "transformMapEntry", 3 or 4) => true,
        ("optMap" or "optFlatMap", 2) => true,
        _ => false,
    };

    private TypedEvaluator? CompileComprehension(CallSyntax call)
    {
        if (Compile(call.Receiver!) is not { } range) return null;
        var hasTwo = call.Name.StartsWith("transform", StringComparison.Ordinal)
            || (call.Name is "all" or "exists" or "exists_one" or "existsOne" && call.Arguments.Length == 3);
        var nameCount = hasTwo ? 2 : 1;
        foreach (var argument in call.Arguments.Take(nameCount))
        {
            if (argument is not NameSyntax) return Fail(argument, "argument must be a simple name");
        }

        if (TypesIn(call, range.Type) is not { } types) return null;
        var slot = _variables.Count;
        var names = call.Arguments.Take(nameCount).Select(argument => ((NameSyntax)argument).Name).ToList();
        if (hasTwo) _variables.Add((names[0], types.Index));
        _variables.Add((names[^1], hasTwo || range.Type.Kind != CelKind.Map ? types.Element : types.Index));
        var elementType = _variables[^1].Type;
        var body = CompileAll([.. call.Arguments.Skip(nameCount)]);
        _variables.RemoveRange(slot, nameCount);
        if (body is not { } parts) return null;
        if (call.Name is "optMap" or "optFlatMap") return CompileOptional(call, range, parts[0], slot);
        var isTransform = call.Name is "map" or "transformList" or "transformMap" or "transformMapEntry";
        var test = isTransform && parts.Length == 1 ? null : parts[0];
        if (test is not null && test.Type.Kind is not (CelKind.Bool or CelKind.Dyn))
        {
            return Fail(call.Arguments[nameCount], $"expected type 'bool' but found '{test.Type}'");
        }

        var loops = new Comprehensions(range.Code, slot, hasTwo);
        return call.Name switch
        {
            "all" or "exists" => new(loops.Quantify(test!.Code, call.Name == "exists"), CelType.Bool),
            "exists_one" or "existsOne" => new(loops.ExistsOne(test!.Code), CelType.Bool),
            "filter" => new(loops.ToList(test!.Code, null), CelType.List(elementType)),
            "transformMap" => new(loops.ToMap(test?.Code, parts[^1].Code), CelType.Map(types.Index, parts[^1].Type)),
            "transformMapEntry" => parts[^1].Type.Kind is CelKind.Map or CelKind.Dyn
                ? new(loops.MergeMaps(test?.Code, parts[^1].Code), parts[^1].Type)
                : Fail(call.Arguments[^1], $"expected a map but found '{parts[^1].Type}'"),
            _ => new(loops.ToList(test?.Code, parts[^1].Code), CelType.List(parts[^1].Type)),
        };
    }

    private (CelType Index, CelType Element)? TypesIn(CallSyntax call, CelType range)
    {
        var isOptional = call.Name is "optMap" or "optFlatMap";
        switch (range.Kind)
        {
            case CelKind.Dyn:
                return (CelType.Dyn, CelType.Dyn);
            case CelKind.List when !isOptional:
                return (CelType.Int, range.Element);
            case CelKind.Map when !isOptional:
                return (range.Key, range.Element);
            case CelKind.Optional when isOptional:
                return (CelType.Dyn, range.Element);
            default:
                Fail(call, isOptional
                    ? $"found no matching overload for '{call.Name}' applied to '{range}': it takes an optional value"
                    : $"expression of type '{range}' cannot be range of a comprehension (must be list, map, or"
                        + " dynamic)");
                return null;
        }
    }

    private static TypedEvaluator CompileOptional(CallSyntax call, TypedEvaluator range, TypedEvaluator body, int slot)
    {
        var isFlat = call.Name == "optFlatMap";
        return new(
            run =>
            {
                var value = range.Code(run);
                if (value is not Optional optional) return value as CelError ?? CelError.NoOverload;
                if (!optional.HasValue) return optional;
                run.Variables[slot] = optional.Value;
                var result = body.Code(run);
                return result is CelError || isFlat ? result : Optional.Of(result);
            },
            isFlat ? body.Type : CelType.Optional(body.Type));
    }
}

/// <summary>A compiled subexpression and its type.</summary>
internal sealed record TypedEvaluator(Evaluator Code, CelType Type);
