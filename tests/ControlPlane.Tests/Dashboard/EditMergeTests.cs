using ControlPlane.Dashboard.Actions;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Dashboard;

public sealed class EditMergeTests
{
    [Theory]
    // Within a list's item, and beside a new item.
    [InlineData("{'c':[{'name':'w','image':'1','env':[{'name':'A','value':'x'}]}]}",
        "{'c':[{'name':'w','image':'1','env':[{'name':'A','value':'y'}]}]}",
        "{'c':[{'name':'w','image':'3','env':[{'name':'A','value':'x'}]}]}",
        "{'c':[{'name':'w','image':'3','env':[{'name':'A','value':'y'}]}]}")]
    [InlineData("{'p':[{'port':80,'to':1}]}", "{'p':[{'port':80,'to':2}]}",
        "{'p':[{'port':80,'to':1,'name':'a'},{'port':81,'name':'b'}]}",
        "{'p':[{'port':80,'to':2,'name':'a'},{'port':81,'name':'b'}]}")]
    // The last entry of a map or a list is removed, while another is added.
    [InlineData("{'m':{'a':'1'}}", "{}", "{'m':{'a':'1','b':'2'}}", "{'m':{'b':'2'}}")]
    [InlineData("{'l':[{'name':'a'}]}", "{}", "{'l':[{'name':'a'},{'name':'b'}]}", "{'l':[{'name':'b'}]}")]
    // The order of either side holds.
    [InlineData("{'l':[{'name':'a'},{'name':'b'}]}", "{'l':[{'name':'b'},{'name':'a'}]}",
        "{'l':[{'name':'a'},{'name':'b'},{'name':'c'}]}", "{'l':[{'name':'b'},{'name':'c'},{'name':'a'}]}")]
    [InlineData("{'l':[{'name':'a'},{'name':'b'}]}", "{'l':[{'name':'a'},{'name':'x'},{'name':'b'}]}",
        "{'l':[{'name':'b'}]}", "{'l':[{'name':'x'},{'name':'b'}]}")]
    public void An_edit_keeps_what_others_changed(string before, string after, string current, string wanted)
    {
        var (merged, conflicts) = EditMerge.Of(Given.Parse(before), Given.Parse(after), Given.Parse(current));
        Assert.Empty(conflicts);
        Assert.Equal(Given.Parse(wanted).ToJsonString(), merged.ToJsonString());
    }

    [Theory]
    [InlineData("{'m':{'a':1}}", "{'m':{'a':2}}", "{'m':{'a':3}}", "m.a")]
    [InlineData("{'m':{'a':1}}", "{'m':{'a':2}}", "{}", "m.a")]
    [InlineData("{'args':['a']}", "{'args':['a','b']}", "{'args':['c']}", "args")]
    [InlineData("{'l':[{'name':'a'}]}", "{'l':[]}", "{'l':[{'name':'a','x':1}]}", "l[a]")]
    [InlineData("{'l':[{'name':'a'}]}", "{'l':[{'name':'a','x':1}]}", "{'l':[]}", "l[a]")]
    public void A_field_that_both_changed_is_a_conflict(string before, string after, string current, string path) =>
        Assert.Equal([path], EditMerge.Of(Given.Parse(before), Given.Parse(after), Given.Parse(current)).Conflicts);
}
