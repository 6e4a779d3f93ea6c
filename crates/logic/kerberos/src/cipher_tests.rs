//! The test vectors of RFC 3961 (A.1), RFC 3962 (B) and RFC 8009 (A).

use crate::cipher::{Direction, fold};
use crate::{Cipher, Key, MessageError};

fn hex(text: &str) -> Vec<u8> {
    let pairs = (0..text.len()).step_by(2);
    pairs
        .map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap())
        .collect()
}

#[test]
fn keys_are_derived_as_in_rfc_3961_and_rfc_3962() {
    assert_eq!(fold(b"kerberos").as_slice(), hex("6b65726265726f737b9b5b2b93132b93"));
    for (cipher, base, derived) in [
        (
            Cipher::Aes128Sha1,
            "cdedb5281bb2f801565a1122b2563515",
            "42263c6e89f4fc28b8df68ee09799f15",
        ),
        (
            Cipher::Aes256Sha1,
            "cdedb5281bb2f801565a1122b25635150ad1f7a04bb9f3a333ecc0e2e1f70837",
            "fe697b52bc0d3ce14432ba036a92e65bbb52280990a2fa27883998d72af30161",
        ),
    ] {
        assert_eq!(
            Key::new(cipher, &hex(base)).unwrap().derive_by_aes(b"kerberos"),
            hex(derived)
        );
    }
}

#[test]
fn ciphertext_is_stolen_as_in_rfc_3962() {
    let key = Key::new(Cipher::Aes128Sha1, b"chicken teriyaki").unwrap();
    let text = b"I would like the General Gau's Chicken, please, and wonton soup.";
    for expected in [
        "c6353568f2bf8cb4d8a580362da7ff7f97",
        "fc00783e0efdb2c1d445d4c8eff7ed2297687268d6ecccc0c07b25e25ecfe5",
        "39312523a78662d5be7fcbcc98ebf5a897687268d6ecccc0c07b25e25ecfe584",
        "97687268d6ecccc0c07b25e25ecfe58439312523a78662d5be7fcbcc98ebf5a8\
         4807efe836ee89a526730dbc2f7bc8409dad8bbb96c4cdc03bc103e1a194bbd8",
    ] {
        let plain = &text[..expected.len() / 2];
        let mut data = plain.to_vec();
        key.apply(Direction::Encrypt, &mut data);
        assert_eq!(data, hex(expected));
        key.apply(Direction::Decrypt, &mut data);
        assert_eq!(data, plain);
    }
}

#[test]
fn messages_are_encrypted_and_signed_as_in_rfc_8009() {
    let short = Key::new(Cipher::Aes128Sha2, &hex("3705d96080c17728a0e800eab6e0d23c")).unwrap();
    let long = hex("6d404d37faf79f9df0d33568d320669800eb4836472ea8a026d16b7182460c52");
    let long = Key::new(Cipher::Aes256Sha2, &long).unwrap();
    let text = Vec::from_iter(0..21);
    // Each line has the confounder and the result.
    let vectors = "
        7e5895eaf2672435bad817f545a37148 ef85fb890bb8472f4dab20394dca781dad877eda39d50c870c0d5a0a8e48c718
        7bca285e2fd4130fb55b1a5c83bc5b24 84d7f30754ed987bab0bf3506beb09cfb55402cef7e6877ce99e247e52d16ed4421dfdf8976c
        56ab21713ff62c0a1457200f6fa9948f 3517d640f50ddc8ad3628722b3569d2ae07493fa8263254080ea65c1008e8fc295fb4852e7d83e1e7c48c37eebe6b0d3
        a7a4e29a4728ce10664fb64e49ad3fac 720f73b18d9859cd6ccb4346115cd336c70f58edc0c4437c5573544c31c813bce1e6d072c186b39a413c2f92ca9b8334a287ffcbfc
        f764e9fa15c276478b2c7d0c4e5f58e4 41f53fa5bfe7026d91faf9be959195a058707273a96a40f0a01960621ac612748b9bbfbe7eb4ce3c
        b80d3251c1f6471494256ffe712d0b9a 4ed7b37c2bcac8f74f23c1cf07e62bc7b75fb3f637b9f559c7f664f69eab7b6092237526ea0d1f61cb20d69d10f2
        53bf8a0d105265d4e276428624ce5e63 bc47ffec7998eb91e8115cf8d19dac4bbbe2e163e87dd37f49beca92027764f68cf51f14d798c2273f35df574d1f932e40c4ff255b36a266
        763e65367e864f02f55153c7e3b58af1 40013e2df58e8751957d2878bcd2d6fe101ccfd556cb1eae79db3c3ee86429f2b2a602ac86fef6ecb647d6295fae077a1feb517508d2c16b4192e01f62";
    for (at, line) in vectors.trim().lines().enumerate() {
        let (confounder, expected) = line.trim().split_once(' ').unwrap();
        let (key, plain) = ([&short, &long][at / 4], &text[..[0, 6, 16, 21][at % 4]]);
        let encrypted = key.encrypt(2, plain, &mut |bytes| bytes.copy_from_slice(&hex(confounder)));
        assert_eq!(encrypted, hex(expected));
        assert_eq!(key.decrypt(2, &encrypted).unwrap(), plain);
        assert_eq!(key.decrypt(3, &encrypted), Err(MessageError::WrongKey));
    }
    assert_eq!(short.checksum(2, &[&text]), hex("d78367186643d67b411cba9139fc1dee"));
    assert_eq!(
        long.checksum(2, &[&text]),
        hex("45ee791567eefca37f4ac1e0222de80d43c3bfa06699672a")
    );
}
