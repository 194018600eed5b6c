namespace Membership.Quorum;

/// <summary>Identifies one grant of the witness. The default value identifies none.</summary>
/// <param name="History">
/// The witness's grant history. A witness that has lost its disk begins another one, and may use the same numbers again.
/// </param>
/// <param name="Number">The number of the grant within that history.</param>
public readonly record struct WitnessGrantId(ulong History, uint Number)
{
    /// <summary>Returns true if this grant is provably the other one or an earlier one. Different histories cannot be compared.</summary>
    public bool IsAtOrBefore(WitnessGrantId other) => History != 0 && History == other.History && Number <= other.Number;

    /// <summary>Writes the id in the form that <see cref="Read"/> reads.</summary>
    public void Write(StateWriter writer)
    {
        writer.WriteUInt64(History);
        writer.WriteUInt32(Number);
    }

    /// <summary>Reads an id that <see cref="Write"/> has written.</summary>
    public static WitnessGrantId Read(ref StateReader reader) => new(reader.ReadUInt64(), reader.ReadUInt32());
}
