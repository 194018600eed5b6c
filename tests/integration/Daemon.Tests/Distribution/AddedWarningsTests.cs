using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Distribution;

/// <summary>Tests which warnings of <c>config check</c> count as added by a change.</summary>
public sealed class AddedWarningsTests
{
    [Theory]
    [InlineData("a!", "b a!", "")]
    [InlineData("a!", "b! a!", "resources[0].failback")]
    [InlineData("a! b", "b! a", "resources[0].failback")]
    [InlineData("a! b!", "b!", "")]
    public void Warning_that_has_only_moved_is_not_new(string before, string after, string expected) =>
        Assert.Equal(expected, string.Join(' ', AddedWarnings.List(Read(before), Read(after)).Select(static each => each.Path)));

    /// <summary>A resource whose name is followed by an exclamation mark has a setting without effect.</summary>
    private static ConfigurationResult Read(string resources)
    {
        var items = resources.Split(' ').Select(static name =>
            $"  - {{ name: {name.TrimEnd('!')}, type: consumer{(name.EndsWith('!') ? ", failback: always" : "")} }}\n");
        var text = "cluster: c\nkey_file: k\nnodes: [{ name: n1, id: 1, links: [\"10.0.0.1:5405\"] }]\nresources:\n" + string.Concat(items);
        var result = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(text), null);
        Assert.Empty(result.Errors);
        return result;
    }
}
