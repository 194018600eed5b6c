using Membership.Cli.Run;
using Membership.Cli.Setup;
using Membership.Settings;

namespace Membership.Cli.Tests.Setup;

public sealed class JoinTokenTests
{
    private static JoinToken Create(string address, bool isWitness) =>
        new(isWitness, LinkAddress.Parse(address), new string('a', 64), "sixteen bytes ok"u8.ToArray());

    [Theory]
    [InlineData("10.0.0.1:5406", false)]
    [InlineData("[fd00::1]:5406", true)]
    [InlineData("n1.example.com:1", false)]
    public void Token_is_one_shell_word_that_keeps_its_fields(string address, bool isWitness)
    {
        var token = Create(address, isWitness);

        var parsed = JoinToken.Parse($" {token.Format()}\r\n");

        Assert.Matches("^mbr1_[A-Za-z0-9_-]+$", token.Format());
        Assert.Equal(token.Secret, parsed.Secret);
        Assert.Equal(token, parsed with { Secret = token.Secret });
    }

    [Fact]
    public void Each_truncation_and_each_changed_character_is_detected()
    {
        var text = Create("10.0.0.1:5406", false).Format();
        var damaged = text.SelectMany((old, at) => (string[])[text[..at], $"{text[..at]}{(old == 'A' ? 'Q' : 'A')}{text[(at + 1)..]}"]);

        Assert.All(damaged, static each =>
            Assert.Equal(ErrorCatalogue.MalformedToken.Message, Assert.Throws<CliException>(() => JoinToken.Parse(each)).Message));
    }
}
