using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>Validation of selectors and references, which many kinds use.</summary>
internal static class SharedTypeRules
{
    public static readonly TypeRule[] All =
    [
        new("meta.v1.LabelSelector", selector => selector.Labels("matchLabels")),
        new("meta.v1.LabelSelectorRequirement", LabelRequirement),
        new("core.v1.NodeSelector", NodeSelector),
        new("core.v1.NodeSelectorRequirement", NodeRequirement),
        new("core.v1.TypedLocalObjectReference", TypedReference),
        new("core.v1.TypedObjectReference", TypedReference),
    ];

    private static void LabelRequirement(ObjectCheck requirement)
    {
        Operator(requirement);
        requirement.Syntax("key", ObjectNames.QualifiedNameProblem);
        requirement.Syntax("values", ObjectNames.LabelValueProblem);
    }

    private static void Operator(ObjectCheck requirement)
    {
        switch (requirement.Text("operator"))
        {
            case "In" or "NotIn" when requirement.Count("values") == 0:
                requirement.Required("values", "must be specified when `operator` is 'In' or 'NotIn'");
                break;
            case "Exists" or "DoesNotExist" when requirement.Count("values") > 0:
                requirement.Forbidden("values", "may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
                break;
            case "In" or "NotIn" or "Exists" or "DoesNotExist":
                break;
            default:
                requirement.Invalid("operator", "not a valid selector operator");
                break;
        }
    }

    private static void NodeSelector(ObjectCheck selector)
    {
        if (selector.Count("nodeSelectorTerms") > 0) return;
        selector.Required("nodeSelectorTerms", "must have at least one node selector term");
    }

    private static void NodeRequirement(ObjectCheck requirement)
    {
        if (requirement.Name == "matchFields")
        {
            NodeFieldRequirement(requirement);
            return;
        }

        if (requirement.Text("operator") is not ("Gt" or "Lt")) Operator(requirement);
        else if (requirement.Count("values") != 1)
        {
            requirement.Required("values", "must be specified single value when `operator` is 'Lt' or 'Gt'");
        }

        requirement.Syntax("key", ObjectNames.QualifiedNameProblem);
        // Kubernetes does not check the values of preferred terms.
        if (requirement.Parent!.Name != "preference") requirement.Syntax("values", ObjectNames.LabelValueProblem);
    }

    private static void NodeFieldRequirement(ObjectCheck requirement)
    {
        if (requirement.Text("key") != "metadata.name") requirement.Invalid("key", "not a valid field selector key");
        if (requirement.Count("values") != 1)
        {
            requirement.Required(
                "values", "must be only one value when `operator` is 'In' or 'NotIn' for node field selector");
        }

        requirement.OneOf("operator", "In", "NotIn");
        requirement.Syntax("values", ObjectNames.Dns1123SubdomainProblem);
    }

    private static void TypedReference(ObjectCheck reference)
    {
        if (reference.Text("apiGroup").Length > 0) reference.Syntax("apiGroup", ObjectNames.Dns1123SubdomainProblem);
        if (reference.Text("namespace").Length > 0) reference.Syntax("namespace", ObjectNames.Dns1123LabelProblem);
    }
}
