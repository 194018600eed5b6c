using System.CommandLine;

namespace Membership.Cli.Ring;

/// <summary>The options of <c>ring send</c> and <c>group send</c>. They select between generated payloads and standard input.</summary>
internal sealed class SendOptions
{
    private readonly Option<long?> _count =
        new("--count") { Description = "Number of generated payloads to send (default 1).", HelpName = "N" };
    private readonly Option<string?> _size =
        new("--size") { Description = "Size of each generated payload (default 64).", HelpName = "SIZE" };
    private readonly Option<ulong?> _seed = new("--seed") { Description = "Seed for the generated payloads (default 1).", HelpName = "N" };
    private readonly Option<double> _rate = new("--rate") { Description = "Messages per second (0: as fast as possible).", HelpName = "N" };
    private readonly Option<string> _level = RingCommands.CreateLevelOption();

    private SendOptions()
    {
    }

    /// <summary>Adds the options to a command.</summary>
    public static SendOptions AddTo(Command command)
    {
        var options = new SendOptions();
        foreach (var option in (ReadOnlySpan<Option>)[options._count, options._size, options._seed, options._rate, options._level])
            command.Options.Add(option);
        return options;
    }

    /// <summary>Builds the send plan from the options. Reads the payload from standard input unless payloads are generated.</summary>
    public async Task<SendPlan> ReadAsync(CliHost host, ParseResult parse, CancellationToken cancellationToken)
    {
        var isGenerated = parse.GetValue(_count) is not null || parse.GetValue(_size) is not null || parse.GetValue(_seed) is not null;
        return new SendPlan(
            isGenerated ? null : await ReadPayloadAsync(host, cancellationToken),
            parse.GetValue(_count) is { } count ? OptionValues.RequireInRange(_count.Name, count, 1, long.MaxValue) : 1,
            OptionValues.ParseSize(_size.Name, parse.GetValue(_size) ?? "64", 0, RingCommands.PayloadBytesMax),
            parse.GetValue(_seed) ?? 1,
            OptionValues.RequireInRange(parse, _rate, 0, RingCommands.RateMax),
            RingCommands.ParseLevel(parse, _level));
    }

    private static async Task<byte[]> ReadPayloadAsync(CliHost host, CancellationToken cancellationToken)
    {
        if (!host.InputIsRedirected)
            throw new CliException(ErrorCatalogue.NoPayload);
        using var payload = new MemoryStream();
        var chunk = new byte[64 * 1024];
        while (await host.Input.ReadAsync(chunk, cancellationToken) is > 0 and var read)
        {
            payload.Write(chunk, 0, read);
            OptionValues.RequireInRange(
                "the payload on standard input", (int)Math.Min(payload.Length, int.MaxValue), 0, RingCommands.PayloadBytesMax);
        }
        return payload.ToArray();
    }
}
