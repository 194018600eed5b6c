using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>Tests the documentation site in a real browser. <c>site.cjs</c> has the checks. Screenshots go to <c>.build/page</c>.</summary>
[Trait("Depth", "system")]
public sealed class SiteTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("membership-site-").FullName;

    [BrowserFact]
    public void Site_can_be_searched_and_read_from_files_on_a_desktop_and_on_a_phone()
    {
        var root = ExecutablesUnderTest.RepositoryRoot;
        var index = Run(Path.Combine(root, "scripts/build-site.sh"), _folder).Trim();

        var script = Path.Combine(AppContext.BaseDirectory, "Browser", "site.cjs");
        Run("env", $"NODE_PATH={BrowserFactAttribute.Modules}", "node", script, index, Path.Combine(root, ".build/page"));
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    private static string Run(string program, params ReadOnlySpan<string> arguments)
    {
        var (code, output, error) = ExternalCommand.Execute(program, 4 * BrowserPage.WaitTimeout, arguments);
        Assert.True(code == 0, $"{program} exited with code {code}: {error}");
        return output;
    }
}
