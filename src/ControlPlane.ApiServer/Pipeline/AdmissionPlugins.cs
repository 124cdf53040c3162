using System.Collections.Immutable;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Admission.PodSecurity;
using ControlPlane.ApiServer.Admission.Tenancy;
using ControlPlane.ApiServer.DynamicAdmission;
using ControlPlane.ApiServer.Pki;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>The admission plug-ins, in the order in which each stage runs them.</summary>
internal static class AdmissionPlugins
{
    /// <param name="pipeline">Still under construction, so plug-ins must not call it from their constructors.</param>
    public static ImmutableArray<AdmissionPlugin> For(ApiPipeline pipeline, ILogger logger) =>
    [
        new CreateAuthorization(pipeline.Authorizer),
        new NamespaceLifecycle(),
        new NodeRestrictionAdmission(),
        new RbacAdmission(pipeline.Authorizer),
        new ReservedNameAdmission(),
        new KindAdmission(pipeline.Context),
        new RuntimeAnnotationAdmission(),
        new TaskAdmission(pipeline.Authorizer),
        new PodSizeAdmission(),
        new LimitRangeAdmission(pipeline.Context.Values),
        new RunTimeAdmission(pipeline.Context.Values),
        new SubmitterAdmission(pipeline.Context.Values),
        new SigningRequestAdmission(pipeline.Authorizer),
        new PodSecurityAdmission(),
        new SecurityLabelAdmission(pipeline.Context.Values),
        new BindingLevelAdmission(pipeline.Authorizer, pipeline.Context.Values),
        new AuditWarnings(() => pipeline.Audit is not null),
        new QueueAssignmentAdmission(pipeline.Authorizer),
        new OfferAdmission(),
        new AttachmentAdmission(),
        new ImageTagAdmission(pipeline.Context),
        new RequiredHostsAdmission(pipeline.Context),
        new IngressPolicyAdmission(pipeline.Context),
        new LocalVolumeAdmission(pipeline.Authorizer),
        new DatabaseAdmission(pipeline.Authorizer),
        new AppAdmission(pipeline.Authorizer, spec => pipeline.CheckApp?.Invoke(spec)),
        new AppUpgradeAdmission(pipeline.Context.Versions),
        new HoldAdmission(pipeline.Context),
        new VersionLevelAdmission(pipeline.Context.Versions, pipeline.Context.Time, FieldLevels.BuiltIn.Of),

        // After the built-in checks, and before anything is allocated or charged.
        new PolicyParamAdmission(pipeline.Context, pipeline.Authorizer),
        new PolicyAdmission(pipeline.Context, pipeline.Authorizer),
        new WebhookAdmission(
            pipeline.Context, pipeline.Authorizer, request => pipeline.Admission.Mutate(request), logger),

        new ServiceAdmission(),
        new NodeAdmission(),
        new DefinitionNameAdmission(pipeline.Context),
        new QueueLimitAdmission(pipeline.Context.Values),
        new QuotaAdmission(pipeline.Context),
    ];
}
