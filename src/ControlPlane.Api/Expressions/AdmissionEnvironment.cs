using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>The variables of admission expressions, and their values and cost budget for one request.</summary>
internal sealed class AdmissionEnvironment(
    Func<string, JsonNode?> inputs,
    Func<IReadOnlyDictionary<string, string>, bool> authorize,
    ImmutableDictionary<string, Expression?> variables,
    long costMax) : MapValue
{
    // Kubernetes' cost limit for one evaluation of one expression.
    private const long CallCostMax = 1_000_000;

    // Bounds the stack, since each variable can refer to the previous one.
    private const int VariableDepthMax = 32;

    private static readonly CelType Strings = CelType.List(CelType.String);
    private static readonly CelType StringMap = CelType.Map(CelType.String, CelType.String);
    private static readonly CelType Kind = ObjectOf("group version kind");
    private static readonly CelType Resource = ObjectOf("group version resource");

    private static readonly CelType Request = ObjectOf(
        "subResource requestSubResource name namespace operation",
        ("kind", Kind), ("requestKind", Kind), ("resource", Resource), ("requestResource", Resource),
        ("userInfo", ObjectOf("username uid", ("groups", Strings), ("extra", CelType.Map(CelType.String, Strings)))),
        ("dryRun", CelType.Bool), ("options", CelType.Dyn));

    private static readonly CelType Namespace = ObjectOf(
        "",
        ("metadata", ObjectOf(
            "name generateName namespace UID resourceVersion", ("labels", StringMap), ("annotations", StringMap),
            ("creationTimestamp", CelType.Dyn), ("deletionTimestamp", CelType.Dyn), ("finalizers", Strings),
            ("deletionGracePeriodSeconds", CelType.Int), ("generation", CelType.Int))),
        ("spec", ObjectOf("", ("finalizers", Strings))),
        ("status", ObjectOf(
            "phase", ("conditions", CelType.List(ObjectOf("status type lastTransitionTime message reason"))))));

    // In slot order. The type of "variables" depends on the policy.
    private static readonly (string Name, CelType Type)[] Slots =
    [
        ("object", CelType.Dyn), ("oldObject", CelType.Dyn), ("request", Request), ("namespaceObject", Namespace),
        ("params", CelType.Dyn), ("authorizer", CelType.Of(CelKind.Authorizer)),
        ("authorizer.requestResource", CelType.Of(CelKind.ResourceCheck)), ("variables", CelType.Dyn),
    ];

    private readonly Budget _budget = new(costMax);
    private readonly Dictionary<string, object?> _values = [];
    private int _depth;

    /// <summary>Whether the expressions together have exceeded the cost limit.</summary>
    public bool IsExhausted => _budget.IsExhausted;

    // The environment itself is the value of "variables", whose members are evaluated on first use.
    public override int Count => variables.Count;

    public override IEnumerable<object> Keys => variables.Keys;

    /// <summary>Declares the variables. One that is unavailable keeps its slot under an empty name.</summary>
    /// <param name="variables">The type of <c>variables</c>, or null if it is unavailable.</param>
    public static IEnumerable<(string Name, CelType Type)> Declare(
        bool hasParams, bool hasAuthorizer, CelType? variables) => Slots.Select(slot => slot.Name switch
        {
            "variables" when variables is not null => (slot.Name, variables),
            "variables" => ("", slot.Type),
            "params" when !hasParams => ("", slot.Type),
            "authorizer" or "authorizer.requestResource" when !hasAuthorizer => ("", slot.Type),
            _ => slot,
        });

    /// <param name="expression">Null if it did not compile.</param>
    /// <returns>The value or a <see cref="CelError"/>.</returns>
    public object? Run(Expression? expression)
    {
        if (expression is null) return new CelError("compilation error: apply the object again to see it");
        var own = new Budget(Math.Min(CallCostMax, _budget.Remaining));
        var before = own.Remaining;
        var result = expression.Run(
            own, [.. Slots.Select(slot => expression.Used.Contains(slot.Name) ? ValueOf(slot.Name, slot.Type) : null)]);
        _budget.Spend(1 + before - Math.Max(0, own.Remaining));
        return result;
    }

    public override bool TryGet(object? key, out object? value)
    {
        value = null;
        if (key is not string name || !variables.TryGetValue(name, out var expression)) return false;
        if (_values.TryGetValue(name, out value)) return true;
        // Through dyn(variables), a variable can refer to itself.
        _values[name] = new CelError($"variable \"{name}\" refers to itself");
        value = ++_depth > VariableDepthMax
            ? new CelError($"variables are nested more than {VariableDepthMax} deep")
            : Run(expression);
        _depth--;
        if (value is CelError error && !ReferenceEquals(error, CelError.CostLimitExceeded))
        {
            value = new CelError($"composited variable \"{name}\" fails to evaluate: {error.Text}");
        }

        _values[name] = value;
        return true;
    }

    private static CelType ObjectOf(string stringFields, params (string Name, CelType Type)[] others) =>
        CelType.Object(stringFields.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(name => KeyValuePair.Create(name, CelType.String))
            .Concat(others.Select(other => KeyValuePair.Create(other.Name, other.Type))));

    private object? ValueOf(string name, CelType type)
    {
        if (name == "variables") return this;
        if (type.Kind is not (CelKind.Authorizer or CelKind.ResourceCheck)) return JsonValues.Read(inputs(name), type);
        var root = new AuthorizerValue(type.Kind, authorize, ImmutableDictionary<string, string>.Empty);
        if (type.Kind == CelKind.Authorizer) return root;
        var request = inputs("request");
        return root.With(type.Kind, "group", request.Text("requestResource", "group"))
            .With(type.Kind, "resource", request.Text("requestResource", "resource"))
            .With(type.Kind, "subresource", request.Text("requestSubResource"))
            .With(type.Kind, "namespace", request.Text("namespace"))
            .With(type.Kind, "name", request.Text("name"));
    }
}
