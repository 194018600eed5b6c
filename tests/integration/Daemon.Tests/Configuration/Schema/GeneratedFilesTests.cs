using Membership.Configuration;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Configuration.Schema;

/// <summary>Checks the files that are generated from the table of keys. With REWRITE=1, the tests rewrite them.</summary>
public sealed class GeneratedFilesTests
{
    [Fact]
    public void Json_schema_is_current() => AssertCurrent(SchemaSection.SchemaFile, ConfigurationSchema.Render());

    [Fact]
    public void Reference_page_is_current()
    {
        var page = $"{ExecutablesUnderTest.RepositoryRoot}/docs/reference/configuration.md";

        AssertCurrent(page, ReferencePage.Update(File.ReadAllText(page)));
    }

    [Fact]
    public void Page_without_a_table_for_a_key_is_refused() => Assert.Contains(
        "no table for key_file",
        Assert.Throws<InvalidOperationException>(static () => ReferencePage.Update("<!-- keys: cluster -->\n<!-- end -->\n")).Message,
        StringComparison.Ordinal);

    private static void AssertCurrent(string file, string expected)
    {
        if (Environment.GetEnvironmentVariable("REWRITE") == "1") File.WriteAllText(file, expected);
        Assert.True(File.ReadAllText(file) == expected, $"{file} differs from the table of keys; run this test with REWRITE=1");
    }
}
