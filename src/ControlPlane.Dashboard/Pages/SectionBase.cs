using ControlPlane.Dashboard.Cluster;
using Microsoft.AspNetCore.Components;

namespace ControlPlane.Dashboard.Pages;

/// <summary>The base class of page sections. Provides the cluster snapshot and the requested view.</summary>
public abstract class SectionBase : ComponentBase
{
    /// <summary>Rows beyond this number are counted but not rendered, to keep pages small and readable.</summary>
    protected const int RowsMax = 200;

    [Parameter, EditorRequired] public ClusterSnapshot Cluster { get; set; } = null!;

    [Parameter, EditorRequired] public PageView View { get; set; } = null!;
}
