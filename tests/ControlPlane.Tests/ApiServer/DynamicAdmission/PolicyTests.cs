using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.DynamicAdmission;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.DynamicAdmission;

public sealed class PolicyTests : IAsyncLifetime
{
    private const string Rule = "apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*']";
    private const string Everything = $"matchConstraints: {{resourceRules: [{{{Rule}}}]}}";
    private const string Deny = "validationActions: [Deny]";
    private const string Params = "paramKind: {apiVersion: v1, kind: ConfigMap}";

    private TestPipeline _api = null!;

    public async ValueTask InitializeAsync() => _api = await TestPipeline.StartAsync();

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    [Theory]
    [InlineData("object.metadata.name == 's' && oldObject == null && request.operation == 'CREATE'")]
    [InlineData("object.metadata.namespace == namespaceObject.metadata.name && !request.dryRun")]
    [InlineData("'system:masters' in request.userInfo.groups && request.kind == request.requestKind")]
    [InlineData("variables.twice == 2 && (true || variables.broken == 1)")]
    [InlineData("authorizer.requestResource.check('get').allowed() && authorizer.path('/x').check('get').allowed()")]
    [InlineData(
        "!authorizer.serviceAccount('a', 'b').group('').resource('pods').namespace('c').check('get').allowed()")]
    public async Task Expressions_see_the_request(string expression)
    {
        await BindAsync(
            "variables: [{name: one, expression: size(object.metadata.name)}, {name: broken, expression: object.x},"
            + " {name: twice, expression: variables.one * 2}], validations: [{expression: \""
            + $"!({expression})\", message: seen}}]");
        Assert.EndsWith("denied request: seen", (await RejectedAsync()).Message);
    }

    [Theory]
    [InlineData("{expression: 1 < 0}", 422, "failed expression: 1 < 0")]
    [InlineData("{expression: 1 < 0, message: m, reason: Forbidden}", 403, "m")]
    [InlineData("{expression: 1 < 0, message: m, messageExpression: string(object.kind)}", 422, "Secret")]
    [InlineData("{expression: 1 < 0, message: m, messageExpression: string(object.x)}", 422, "m")]
    [InlineData("{expression: object.x == 1}", 422, "expression 'object.x == 1' resulted in error: no such key: x")]
    public async Task A_denial_has_the_message_and_reason_of_its_validation(string validation, int code, string message)
    {
        await BindAsync($"validations: [{validation}]");
        var status = await RejectedAsync();
        const string Prefix = "secrets \"s\" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b'";
        Assert.Equal((code, $"{Prefix} denied request: {message}"), (status.Code, status.Message));
    }

    [Theory]
    [InlineData("validations: [{expression: object.x == 1}], failurePolicy: Ignore", Deny)]
    [InlineData("validations: [{expression: 1 < 0}], matchConditions: [{name: a, expression: 1 < 0}]", Deny)]
    [InlineData("validations: [{expression: 1 < 0}]", "validationActions: [Audit]")]
    [InlineData("validations: [{expression: 1 < 0}]",
        $"{Deny}, matchResources: {{excludeResourceRules: [{{{Rule}}}]}}")]
    [InlineData("validations: [{expression: 1 < 0}]",
        $"{Deny}, matchResources: {{resourceRules: [{{{Rule}, resourceNames: [other]}}]}}")]
    [InlineData("validations: [{expression: 1 < 0}]",
        $"{Deny}, matchResources: {{resourceRules: [{{{Rule}, scope: Cluster}}]}}")]
    [InlineData($"validations: [{{expression: 1 < 0}}], {Params}",
        $"{Deny}, paramRef: {{name: absent, parameterNotFoundAction: Allow}}")]
    public async Task A_policy_that_does_not_apply_admits_without_a_warning(string policy, string binding)
    {
        await BindAsync(policy, binding);
        var request = TestPipeline.Request();
        await CreateAsync(request);
        Assert.Empty(request.Warnings);
    }

    [Fact]
    public async Task A_warning_binding_reports_every_selected_param()
    {
        foreach (var name in (string[])["a", "b"])
        {
            await _api.CreateAsync(ConfigMap.Resource, name, "metadata: {labels: {x: z}}");
        }

        await _api.CreateAsync(ConfigMap.Resource, "c", "data: {}");
        await BindAsync(
            $"{Params}, validations: [{{expression: 1 < 0, messageExpression: string(params.metadata.name)}}]",
            "validationActions: [Warn], paramRef: {selector: {matchLabels: {x: z}}, parameterNotFoundAction: Deny}");
        var request = TestPipeline.Request();
        await CreateAsync(request);
        const string Prefix = "Validation failed for ValidatingAdmissionPolicy 'p' with binding 'b': ";
        Assert.Equal([$"{Prefix}a", $"{Prefix}b"], request.Warnings);
    }

    [Fact]
    public async Task A_policy_without_its_params_denies_everything_but_its_own_removal()
    {
        var binding = await BindAsync(
            $"{Params}, validations: [{{expression: 0 < 1}}]",
            $"{Deny}, paramRef: {{name: absent, parameterNotFoundAction: Deny}}");
        Assert.Contains("no params found", (await RejectedAsync()).Message);
        await _api.Pipeline.DeleteAsync(binding.Key, new(Caller.Server, null, null, null, null, false, []), default);
        await CreateAsync();
    }

    [Theory]
    [InlineData("variables.l.all(a, variables.l.all(b, variables.l.all(c, c >= 0)))", "cost limit exceeded")]
    [InlineData("variables.self == 1", "refers to itself")]
    public async Task A_runaway_expression_is_stopped(string expression, string message)
    {
        await BindAsync($"variables: [{{name: l, expression: '[{string.Join(',', Enumerable.Range(0, 200))}]'}},"
            + $" {{name: self, expression: dyn(variables).self}}], validations: [{{expression: '{expression}'}}]");
        Assert.Contains(message, (await RejectedAsync()).Message);
    }

    [Theory]
    [InlineData("params.x == 1", "undeclared reference to 'params'")]
    [InlineData("request.user == 1", "undefined field 'user'")]
    [InlineData("object.x", "must evaluate to bool but got dyn")]
    public async Task An_expression_is_checked_when_its_policy_is_written(string expression, string message)
    {
        var status = await WebhookTests.RejectedAsync(BindAsync($"validations: [{{expression: {expression}}}]"));
        Assert.Equal("spec.validations[0].expression", Assert.Single(status.Details!.Causes).Field);
        Assert.Contains(message, status.Message);
    }

    [Fact]
    public async Task The_author_of_a_policy_must_be_allowed_to_read_its_params()
    {
        var status = await WebhookTests.RejectedAsync(_api.CreateAsync(
            Registrations.Policies, "p", $"spec: {{{Everything}, {Params}, validations: [{{expression: 0 < 1}}]}}",
            TestPipeline.Request(new("joe", []))));
        Assert.Contains("spec.paramKind: Forbidden: user \"joe\" must have \"get\" permission", status.Message);
    }

    private async Task<ResourceObject> BindAsync(string policy, string binding = Deny)
    {
        await _api.CreateAsync(Registrations.Policies, "p", $"spec: {{{Everything}, {policy}}}");
        return await _api.CreateAsync(Registrations.Bindings, "b", $"spec: {{policyName: p, {binding}}}");
    }

    private Task<ResourceObject> CreateAsync(WriteRequest? request = null) =>
        _api.CreateAsync(Secret.Resource, "s", "data: {}", request);

    private Task<ApiStatus> RejectedAsync() => WebhookTests.RejectedAsync(CreateAsync());
}
