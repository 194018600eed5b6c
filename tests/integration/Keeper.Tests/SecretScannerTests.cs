using Membership.Keeper.Output;
using Membership.Keeper.Processes;
using Membership.Keeper.Systemd;
using Membership.Text;

namespace Membership.Keeper.Tests;

/// <summary>Tests which lines of a run's output are shown, and that no part of a secret is among them.</summary>
public class SecretScannerTests
{
    private const string Secret = "Zq7/tr0ub4dor'X";

    [Theory]
    [InlineData($"login {Secret} refused", "login (hidden) refused")]
    [InlineData("GET /?p=Zq7%2Ftr0ub4dor%27X", "GET /?p=(hidden)")]
    [InlineData("login Zq\r\n7/tr0ub4dor'\nX refused", "login (hidden)|(hidden)|(hidden) refused")]
    [InlineData("login Zq7/tr\u001b[1m0ub4dor'X", "login (hidden)")]
    [InlineData("killed at Zq7/tr0", "killed at (hidden)")]
    [InlineData("b4dor'X refused", "(hidden) refused")]
    [InlineData("cannot reach postgres://app:unknown@db/shop", "cannot reach postgres://app:(hidden)@db/shop")]
    [InlineData("dsn host=db password=unknown", "dsn host=db password=(hidden)")]
    [InlineData("\tat Main\n\n\u001b[2Jok\n", @"    at Main|\u{1b}[2Jok")]
    public void Secrets_are_hidden_and_the_rest_is_printable(string printed, string shown) =>
        Assert.Equal(shown, string.Join('|', new SecretScanner([Secret]).GetLastLines(printed)));

    [Theory]
    [InlineData("to postgres://shop:s3cret@db/x password=0ther", "to postgres://shop:(hidden)@db/x password=(hidden)")]
    [InlineData("password='two s3cret' given", "password='(hidden)' given")]
    [InlineData("""{"user": "shop", "password": "s3cret"}""", """{"user": "shop", "password": "(hidden)"}""")]
    [InlineData("password: s3cret, secret = 0ther", "password: (hidden), secret = (hidden)")]
    [InlineData("run --password s3cret", "run --password (hidden)")]
    [InlineData("Authorization: Bearer s3cret", "Authorization: Bearer (hidden)")]
    [InlineData("open shop:s3cret@tcp(db:3306)/x", "open shop:(hidden)@tcp(db:3306)/x")]
    [InlineData("to postgres://shop:s3cr...", "to postgres://shop:(hidden)...")]
    [InlineData("/etc/shop/db.secret: Permission denied", null)]
    [InlineData("could not read password: Permission denied", null)]
    [InlineData("invalid token: expired", null)]
    [InlineData("token: expired-2027", "token: (hidden)")]
    [InlineData("Access denied (using password: YES)", null)]
    [InlineData("FATAL: password authentication failed at http://db:8080/x", null)]
    [InlineData("fe_sendauth: no password supplied; password=(hidden)", null)]
    public void Password_from_elsewhere_is_hidden_in_the_output_and_in_the_reason_of_a_failure(string printed, string? shown)
    {
        Assert.Equal(shown ?? printed, Assert.Single(new SecretScanner([]).GetLastLines(printed)));
        Assert.Equal(shown ?? printed, ConfidentialText.Reveal(new SecretScanner([]).HideInMessage(ConfidentialText.Mark(printed))));
    }

    [Fact]
    public void Line_is_shortened_only_after_its_secret_has_been_hidden()
    {
        var line = Assert.Single(new SecretScanner([Secret]).GetLastLines(new string('x', 297) + Secret));

        Assert.Equal(new string('x', 297) + "(hi...", line);
    }

    [Fact]
    public void Only_the_last_lines_are_shown() =>
        Assert.Equal(
            Enumerable.Range(81, 20).Select(static number => $"{number}"),
            new SecretScanner([]).GetLastLines(string.Join('\n', Enumerable.Range(1, 100))));

    [Fact]
    public void Line_whose_beginning_has_left_the_buffer_is_omitted()
    {
        var text = OutputTail.Cut($"password=unknown{new string(' ', OutputTail.BytesMax - 10)}\nlast\n");

        Assert.Equal(["membership-keeper: earlier output was omitted", "last"], new SecretScanner([]).GetLastLines(text));
    }

    [Fact]
    public void Reason_hides_a_password_that_its_quotation_has_cut()
    {
        var quoted = ProgramOutput.Quote(new string('x', 290) + "correct-horse-battery");

        Assert.EndsWith("x(hidden)⟧...", new SecretScanner(["correct-horse-battery"]).HideInMessage(quoted), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("token: ", "anything else", "token: ⟦(hidden) else⟧; more")]
    [InlineData("failed: ", "a⟧b password=0ther", "failed: ⟦ab password=(hidden)⟧; more")]
    public void Neither_the_output_nor_the_scanner_can_remove_a_mark(string lead, string printed, string message) =>
        Assert.Equal(message, new SecretScanner([]).HideInMessage($"{lead}{ProgramOutput.Quote(printed)}; more"));

    [Fact]
    public void Reason_hides_a_secret_whose_file_has_changed_since_the_start()
    {
        var present = Secret;
        var output = new RunOutput(() => [present]);
        output.OpenTail();

        present = "the next one";

        Assert.Equal("exited: ⟦GET /(hidden)⟧", output.HideSecrets($"exited: {ProgramOutput.Quote("GET /Zq7%2Ftr0ub4dor%27X")}"));
    }

    [Fact]
    public void Journal_entries_are_reversed_but_not_the_lines_of_one_entry() =>
        Assert.Equal(
            "a\u001b\nb\nc\n", JournalEntries.JoinMessages("""{"MESSAGE":"b\nc"}""" + "\nwarning\n" + """{"MESSAGE":[97,27]}"""));
}
