namespace ControlPlane.Api.Rules;

/// <summary>The quantities of an object that LimitRanges constrain.</summary>
public enum LimitedAmounts
{
    None,

    /// <summary>Container requests and limits, checked on create.</summary>
    ContainerResources,

    /// <summary>The storage request, checked on create and update.</summary>
    Storage,
}
