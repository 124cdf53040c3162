using System.Runtime.CompilerServices;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>Gives each pipeline one authorizer.</summary>
internal static class PipelineAuthorizer
{
    private static readonly ConditionalWeakTable<ApiPipeline, ClusterAuthorizer> All = [];

    extension(ApiPipeline pipeline)
    {
        public ClusterAuthorizer Authorizer => All.GetValue(pipeline, static one => new(one.Context));
    }
}
