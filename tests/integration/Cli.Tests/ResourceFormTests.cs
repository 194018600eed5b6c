using Membership.Changes.Editing;
using Membership.Configuration;

namespace Membership.Cli.Tests;

/// <summary>The forms of the web page show a resource's values in a form that <c>mbr resource set</c> reads back unchanged.</summary>
public sealed class ResourceFormTests
{
    private const string File = """
        resources:
          - name: web
            type: process
            command: [/usr/bin/serve, --title, "a, b", --password, hunter22]
            environment: { A.B: "[x]", EMPTY: "" }
            health: { http: "http://127.0.0.1/", every: 2s }
            user: "[odd]"
            directory: "two\nlines"

        """;

    [Fact]
    public void Setting_every_shown_value_again_changes_no_value()
    {
        var shown = Assert.Single(WrittenResource.ListAll(File));

        var settings = shown.Settings.Select(static setting => $"{setting.Key}={setting.Value}").Select(ResourceDefinition.ParseSetting);
        var edited = new YamlEditor("f", File).WithSettings("web", settings, []).Text;

        Assert.Equal(["command", "environment", "health.http", "health.every", "user", "directory"], shown.Settings.Select(each => each.Key));
        Assert.Equal(YamlSpan.Read(File).CanonicalForm, YamlSpan.Read(edited).CanonicalForm);
    }

    [Fact]
    public void Settings_for_readers_hide_passwords() => Assert.Equal(
        """⟦[/usr/bin/serve, --title, "a, b", --password, "(hidden)"]⟧""",
            WrittenResource.FindRedacted(File, "web")?.Settings[0].Value);

    [Fact]
    public void Each_form_has_each_key_once_and_requires_what_the_type_requires()
    {
        var forms = ResourceForm.ListAll().ToDictionary(static form => form.Type, static form => form.Fields);

        Assert.All(forms.Values, static fields => Assert.Distinct(fields.Select(static field => field.Key)));
        Assert.Equal(["address"], forms["ip"].Where(static field => field.IsRequired).Select(static field => field.Key));
        Assert.Contains(forms["balancer"], static field => field is { Key: "with", IsRequired: true });
        Assert.Contains(forms["process"], static field => field is { Key: "health.http", IsRequired: false });
    }
}
