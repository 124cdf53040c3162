using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>Validates a Job spec, in Jobs, CronJob templates and workflow steps.</summary>
internal static class JobSpecValidation
{
    private const int PolicyRulesMax = 20;
    private const int ExitCodesMax = 255;
    private const int IndexesMax = 100_000;
    private const int ManagerLengthMax = 63;

    public static void Validate(ObjectCheck spec)
    {
        spec.NotNegative("parallelism", "completions", "activeDeadlineSeconds", "backoffLimit",
            "ttlSecondsAfterFinished", "backoffLimitPerIndex", "maxFailedIndexes");
        spec.DomainPrefixedPath("managedBy", ManagerLengthMax);
        spec.OneOf("completionMode", "NonIndexed", "Indexed");
        if (spec.Has("podFailurePolicy")) spec.OneOf("podReplacementPolicy", "Failed");
        CheckIndexes(spec);
        CheckTemplate(spec);
        CheckFailurePolicy(spec);
        CheckSuccessPolicy(spec);
    }

    /// <summary>Validates a spec from which many Jobs are created, each of which needs a unique selector.</summary>
    public static void ValidateTemplate(ObjectCheck spec)
    {
        Validate(spec);
        if (spec.IsTrue("manualSelector")) spec.NotSupported("manualSelector", "true", "nil", "false");
        if (spec.Has("selector")) spec.Invalid("selector", spec.Value["selector"], "`selector` will be auto-generated");
    }

    private static void CheckIndexes(ObjectCheck spec)
    {
        var isIndexed = spec.Text("completionMode") == "Indexed";
        var completions = spec.Number("completions");
        if (isIndexed && completions is null) spec.Required("completions", "when completion mode is Indexed");
        if (isIndexed && spec.Number("parallelism") > IndexesMax)
        {
            spec.Invalid("parallelism", $"must be less than or equal to {IndexesMax} when completion mode is Indexed");
        }

        if (spec.Has("backoffLimitPerIndex") && !isIndexed)
        {
            spec.Invalid("backoffLimitPerIndex", "requires indexed completion mode");
        }

        if (isIndexed && spec.Has("backoffLimitPerIndex") && completions > IndexesMax)
        {
            // status.failedIndexes must stay small.
            if (!spec.Has("maxFailedIndexes"))
            {
                spec.Required("maxFailedIndexes", $"must be specified when completions is above {IndexesMax}");
            }

            spec.Between("parallelism", 0, 10_000);
            spec.Between("maxFailedIndexes", 0, 10_000);
        }

        if (spec.Number("maxFailedIndexes") is not { } maxFailed) return;
        if (completions is { } count && maxFailed > count)
        {
            spec.Invalid("maxFailedIndexes", "must be less than or equal to completions");
        }

        if (!spec.Has("backoffLimitPerIndex"))
        {
            spec.Required("backoffLimitPerIndex", "when maxFailedIndexes is specified");
        }
    }

    private static void CheckTemplate(ObjectCheck spec)
    {
        if (spec.Child("template")?.Child("spec") is not { } pod)
        {
            spec.ChildOrEmpty("template", "spec").Required("containers");
            return;
        }

        // A missing policy has already been defaulted to "Always", so report both as missing.
        if (pod.Text("restartPolicy") is "" or "Always")
        {
            pod.Required("restartPolicy", "valid values: \"OnFailure\", \"Never\"");
        }
    }

    private static void CheckFailurePolicy(ObjectCheck spec)
    {
        if (spec.Child("podFailurePolicy") is not { } policy) return;
        var restart = spec.Text("template", "spec", "restartPolicy");
        if (restart == "OnFailure")
        {
            spec.ChildOrEmpty("template", "spec").Invalid("restartPolicy",
                "only \"Never\" is supported when podFailurePolicy is specified");
        }

        policy.AtMost("rules", PolicyRulesMax);

        var containers = spec.Value.Items("template", "spec", "containers")
            .Concat(spec.Value.Items("template", "spec", "initContainers")).Select(container => container.Text("name"))
            .ToHashSet();
        foreach (var rule in policy.Items("rules"))
        {
            CheckFailureRule(rule, spec, containers);
        }
    }

    private static void CheckFailureRule(ObjectCheck rule, ObjectCheck spec, HashSet<string> containers)
    {
        if (!rule.Value.TryGetText(out var action, "action"))
        {
            rule.Required("action", "valid values: \"Count\", \"FailIndex\", \"FailJob\", \"Ignore\"");
        }
        else if (action == "FailIndex" && !spec.Has("backoffLimitPerIndex"))
        {
            rule.Invalid("action", "requires the backoffLimitPerIndex to be set");
        }

        var codes = rule.Child("onExitCodes");
        var conditions = rule.Count("onPodConditions");
        if (codes is not null && conditions > 0)
        {
            rule.Invalid("", "specifying both OnExitCodes and OnPodConditions is not supported");
        }

        if (codes is null && conditions == 0)
        {
            rule.Invalid("", "specifying one of OnExitCodes and OnPodConditions is required");
        }

        if (codes is not null) CheckExitCodes(codes, containers);
        foreach (var pattern in rule.Items("onPodConditions"))
        {
            pattern.RequireSyntax("type", ObjectNames.QualifiedNameProblem);
            pattern.OneOf("status", "False", "True", "Unknown");
        }
    }

    private static void CheckExitCodes(ObjectCheck codes, HashSet<string> containers)
    {
        if (codes.Value.TryGetText(out var container, "containerName") && !containers.Contains(container))
        {
            codes.Invalid("containerName", "must be one of the container or initContainer names in the pod template");
        }

        if (!codes.Value.TryGetText(out var op, "operator"))
        {
            codes.Required("operator", "valid values: \"In\", \"NotIn\"");
        }
        var values = codes.Value.At("values") as JsonArray ?? [];
        if (values.Count == 0) codes.Invalid("values", values, "at least one value is required");
        codes.AtMost("values", ExitCodesMax);
        var seen = new HashSet<string>();
        for (var i = 0; i < values.Count; i++)
        {
            var shown = Fields.Show(values[i]);
            if (op == "In" && shown == "0") codes.Invalid(("values", i), "must not be 0 for the In operator");
            if (!seen.Add(shown)) codes.Duplicate(("values", i));
        }
    }

    private static void CheckSucceededIndexes(ObjectCheck rule, long completions)
    {
        if (rule.Value.TextOrNull("succeededIndexes") is not { } list) return;
        if (IndexList.Problem(list, completions, out var count) is { } problem)
        {
            rule.Invalid("succeededIndexes", $"error parsing succeededIndexes: {problem}");
        }
        else if (rule.Number("succeededCount") is { } wanted && wanted > count)
        {
            rule.Invalid("succeededCount",
                $"must be less than or equal to {count} (the number of indexes in succeededIndexes)");
        }
    }

    private static void CheckSuccessPolicy(ObjectCheck spec)
    {
        if (spec.Child("successPolicy") is not { } policy) return;
        if (spec.Text("completionMode") != "Indexed")
        {
            policy.Invalid("", policy.Value, "requires indexed completion mode");
        }

        if (policy.Count("rules") == 0) policy.Required("rules", "at least one rules must be specified");
        policy.AtMost("rules", PolicyRulesMax);

        foreach (var rule in policy.Items("rules"))
        {
            if (!rule.Has("succeededIndexes") && !rule.Has("succeededCount"))
            {
                rule.Required("", "at least one of succeededCount or succeededIndexes must be specified");
            }

            CheckSucceededIndexes(rule, spec.Number("completions") ?? 0);
            rule.NotNegative("succeededCount");
            if (rule.Number("succeededCount") is { } wanted && spec.Number("completions") is { } completions
                && wanted > completions)
            {
                rule.Invalid("succeededCount",
                    $"must be less than or equal to {completions} (the number of specified completions)");
            }
        }
    }
}
