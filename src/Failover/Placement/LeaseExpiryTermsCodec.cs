using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Appends <see cref="LeaseExpiryTerms"/> to a small value. The default terms leave its byte unchanged.</summary>
internal static class LeaseExpiryTermsCodec
{
    private const byte TermsFollow = 0x80;

    public static void Write(StateWriter writer, byte value, LeaseExpiryTerms terms)
    {
        writer.WriteByte(terms == default ? value : (byte)(value | TermsFollow));
        if (terms != default) terms.Write(writer);
    }

    public static (byte Value, LeaseExpiryTerms Terms) Read(ref StateReader reader, byte valueMax)
    {
        var first = reader.ReadByte();
        var value = (byte)(first & ~TermsFollow);
        if (value > valueMax) reader.MarkFailed();
        return (value, first == value ? default : LeaseExpiryTerms.Read(ref reader));
    }
}
