use super::*;

/// The first two messages after a handshake with fixed keys, in hexadecimal.
fn messages(cipher: &str) -> [String; 2] {
    let side = |key| {
        let builder = builder(&format!("Noise_NNpsk0_25519_{cipher}_SHA256")).unwrap();
        builder.psk(0, &[7; KEY]).unwrap().fixed_ephemeral_key_for_testing_only(key)
    };
    let mut initiator = side(&[1; KEY]).build_initiator().unwrap();
    let mut responder = side(&[2; KEY]).build_responder().unwrap();
    let (mut message, mut text) = ([0; 100], [0; 4]);
    let length = initiator.write_message(b"", &mut message).unwrap();
    responder.read_message(&message[..length], &mut text).unwrap();
    let length = responder.write_message(b"", &mut message).unwrap();
    initiator.read_message(&message[..length], &mut text).unwrap();

    let [mut sender, mut receiver] =
        [initiator, responder].map(|side| side.into_transport_mode().unwrap());
    [(); 2].map(|()| {
        let length = sender.write_message(b"text", &mut message).unwrap();
        let mut changed = message;
        changed[0] ^= 1;
        for wrong in [&changed[..length], &message[..length - 1], &message[..TAG - 1]] {
            assert_eq!(receiver.read_message(wrong, &mut text), Err(Error::Decrypt));
        }
        assert_eq!(receiver.read_message(&message[..length], &mut text), Ok(4));
        assert_eq!(&text, b"text");
        message[..length].iter().map(|byte| format!("{byte:02x}")).collect()
    })
}

/// The expected bytes are those of snow's own resolvers, which release 0.6.0 uses.
#[test]
fn both_ciphers_give_the_bytes_of_another_implementation() {
    assert_eq!(
        messages("AESGCM"),
        ["120dcd101c831bcc741d04e22468950161354bbf", "e675ad05c8e6140ab7c547f83f446e4b80ae63a1"]
    );
    assert_eq!(
        messages("ChaChaPoly"),
        ["572789e614e2c4ed18af837336cc557e257e0699", "e3d106f2be21711fe71ecc645f99163840b1c4e2"]
    );
}

#[test]
fn a_public_key_of_low_order_is_refused() {
    let builder = builder("Noise_N_25519_ChaChaPoly_SHA256").unwrap();
    let mut sender = builder.remote_public_key(&[0; KEY]).unwrap().build_initiator().unwrap();
    assert_eq!(sender.write_message(b"secret", &mut [0; 100]), Err(Error::Dh));
}
