using System.Collections.Frozen;
using System.Collections.Immutable;
using ControlPlane.Api.Expressions;

namespace ControlPlane.Api.Definitions;

/// <summary>
/// The validation rules of a schema node and its descendants. Nodes without rules are omitted. Immutable.
/// </summary>
/// <param name="Type">The CEL type of the node's values.</param>
/// <param name="TypeName">The OpenAPI type, such as <c>object</c>.</param>
/// <param name="Rules">The rules on the node itself.</param>
/// <param name="Fields">The subtrees for <c>properties</c>, by name.</param>
/// <param name="AdditionalProperties">The subtree for <c>additionalProperties</c>.</param>
/// <param name="Items">The subtree for <c>items</c>.</param>
internal sealed record RuleTree(
    CelType Type,
    string TypeName,
    ImmutableArray<ValidationRule> Rules,
    FrozenDictionary<string, RuleTree> Fields,
    RuleTree? AdditionalProperties,
    RuleTree? Items);
