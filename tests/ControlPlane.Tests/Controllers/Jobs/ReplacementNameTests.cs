using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class ReplacementNameTests
{
    [Theory]
    [InlineData("")]
    [InlineData("""  "completionMode":"Indexed",  """)]
    [InlineData("""
        "completionMode":"Indexed",
        "podFailurePolicy":{"rules":[{"action":"Ignore","onExitCodes":{"operator":"In","values":[1]}}]},
        """)]
    public void A_replacement_does_not_get_the_name_of_a_failed_pod_that_is_gone(string fields)
    {
        var stage = new ControllerStage();
        stage.Run("""create jobs {"metadata":{"name":"j"},"spec":{""" + fields + """
            "completions":1,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}}
            """);
        var names = new HashSet<string>();
        for (var attempt = 0; attempt < 4; attempt++)
        {
            var pod = Assert.Single(stage.Api.All<Pod>());
            Assert.True(names.Add(pod.Metadata.Name), $"{pod.Metadata.Name} was reused");
            stage.Run("fail all 1");
            stage.Api.Delete(new(Pod.Resource, "ns", pod.Metadata.Name), new(GracePeriodSeconds: 0));
            stage.Run("wait 600");
        }
    }
}
