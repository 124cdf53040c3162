using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.Constraints;
using CsCheck;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>
/// The scheduler does not reference Api, so it has its own tolerations and selectors. If the two disagreed, agents
/// would reject or evict the pods that it places.
/// </summary>
public sealed class ConstraintAgreementTests
{
    private const int Cases = 5000;

    private static readonly Gen<string?> Word = Gen.OneOf<string?>(null, "", "a", "b");
    private static readonly Gen<string> Value = Gen.OneOf("", "a", "1", "+1", "-2", "07", "99999999999999999999");

    [Fact]
    public void The_scheduler_tolerates_the_same_taints_as_the_API()
    {
        var tolerations = Gen.Select(
            Word, Gen.OneOf<string?>(null, "", "Equal", "Exists", "Unknown"), Word,
            Gen.OneOf<string?>(null, "", "NoSchedule", "PreferNoSchedule", "NoExecute", "Unknown"),
            (key, op, value, effect) => new Toleration { Key = key, Operator = op, Value = value, Effect = effect });
        var effects = Gen.OneOf("NoSchedule", "PreferNoSchedule", "NoExecute");
        Gen.Select(tolerations, Word, effects).ForAll((toleration, value, effect) => Assert.Equal(
            toleration.Tolerates(new("a", value, effect, null)),
            PodConstraints.Of(new() { Tolerations = [toleration] }).Tolerations
                .Any(one => one.Tolerates(new("a", value ?? "", NodeConverter.EffectOf(effect)!.Value)))), Cases);
    }

    [Fact]
    public void The_scheduler_selects_the_same_nodes_as_the_API()
    {
        var requirements = Gen.Select(
            Gen.OneOf("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"), Value.Array[0, 2],
            (op, values) => new NodeSelectorRequirement { Key = "k", Operator = op, Values = [.. values] });
        Gen.Select(requirements, Value.Null()).ForAll((requirement, label) => Assert.Equal(
            requirement.Accepts(label),
            PodConstraints.TermOf(new() { MatchExpressions = [requirement] }).Labels[0].Matches(label)), Cases);
    }
}
