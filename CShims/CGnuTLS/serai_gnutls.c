#define LIBRARY_NAMES "libgnutls.so.30"
#define LIBRARY_PACKAGE "libgnutls30"
#define LIBRARY_RHEL_PACKAGE "gnutls"
#define LAZY_LOADER "serai_gnutls_load"
#define LAZY_FUNCTIONS(DO)                                                                                            \
  DO(gnutls_aead_cipher_decrypt)                                                                                      \
  DO(gnutls_aead_cipher_deinit)                                                                                       \
  DO(gnutls_aead_cipher_encrypt)                                                                                      \
  DO(gnutls_aead_cipher_init)                                                                                         \
  DO(gnutls_alert_get)                                                                                                \
  DO(gnutls_alert_get_name)                                                                                           \
  DO(gnutls_alert_send)                                                                                               \
  DO(gnutls_alert_send_appropriate)                                                                                   \
  DO(gnutls_alpn_set_protocols)                                                                                       \
  DO(gnutls_buffer_append_data)                                                                                       \
  DO(gnutls_bye)                                                                                                      \
  DO(gnutls_certificate_allocate_credentials)                                                                         \
  DO(gnutls_certificate_free_credentials)                                                                             \
  DO(gnutls_certificate_get_peers)                                                                                    \
  DO(gnutls_certificate_send_x509_rdn_sequence)                                                                       \
  DO(gnutls_certificate_server_set_request)                                                                           \
  DO(gnutls_certificate_set_retrieve_function2)                                                                       \
  DO(gnutls_certificate_set_x509_key_mem)                                                                             \
  DO(gnutls_certificate_set_x509_system_trust)                                                                        \
  DO(gnutls_certificate_set_x509_trust_mem)                                                                           \
  DO(gnutls_certificate_verification_status_print)                                                                    \
  DO(gnutls_certificate_verify_peers)                                                                                 \
  DO(gnutls_cipher_decrypt)                                                                                           \
  DO(gnutls_cipher_deinit)                                                                                            \
  DO(gnutls_cipher_encrypt)                                                                                           \
  DO(gnutls_cipher_get)                                                                                               \
  DO(gnutls_cipher_get_name)                                                                                          \
  DO(gnutls_cipher_init)                                                                                              \
  DO(gnutls_credentials_set)                                                                                          \
  DO(gnutls_decode_rs_value)                                                                                          \
  DO(gnutls_deinit)                                                                                                   \
  DO(gnutls_encode_rs_value)                                                                                          \
  DO(gnutls_handshake)                                                                                                \
  DO(gnutls_handshake_set_post_client_hello_function)                                                                 \
  DO(gnutls_handshake_set_timeout)                                                                                    \
  DO(gnutls_hash)                                                                                                     \
  DO(gnutls_hash_deinit)                                                                                              \
  DO(gnutls_hash_fast)                                                                                                \
  DO(gnutls_hash_init)                                                                                                \
  DO(gnutls_hash_output)                                                                                              \
  DO(gnutls_hmac_fast)                                                                                                \
  DO(gnutls_init)                                                                                                     \
  DO(gnutls_kx_get)                                                                                                   \
  DO(gnutls_kx_get_name)                                                                                              \
  DO(gnutls_mac_get)                                                                                                  \
  DO(gnutls_mac_get_name)                                                                                             \
  DO(gnutls_pcert_deinit)                                                                                             \
  DO(gnutls_pcert_list_import_x509_raw)                                                                               \
  DO(gnutls_pkcs12_bag_deinit)                                                                                        \
  DO(gnutls_pkcs12_bag_init)                                                                                          \
  DO(gnutls_pkcs12_bag_set_data)                                                                                      \
  DO(gnutls_pkcs12_bag_set_friendly_name)                                                                             \
  DO(gnutls_pkcs12_bag_set_key_id)                                                                                    \
  DO(gnutls_pkcs12_deinit)                                                                                            \
  DO(gnutls_pkcs12_export2)                                                                                           \
  DO(gnutls_pkcs12_generate_mac2)                                                                                     \
  DO(gnutls_pkcs12_init)                                                                                              \
  DO(gnutls_pkcs12_set_bag)                                                                                           \
  DO(gnutls_priority_deinit)                                                                                          \
  DO(gnutls_priority_init)                                                                                            \
  DO(gnutls_priority_set)                                                                                             \
  DO(gnutls_priority_set_direct)                                                                                      \
  DO(gnutls_privkey_deinit)                                                                                           \
  DO(gnutls_privkey_import_x509_raw)                                                                                  \
  DO(gnutls_privkey_init)                                                                                             \
  DO(gnutls_privkey_sign_data2)                                                                                       \
  DO(gnutls_protocol_get_version)                                                                                     \
  DO(gnutls_pubkey_deinit)                                                                                            \
  DO(gnutls_pubkey_export2)                                                                                           \
  DO(gnutls_pubkey_export_ecc_raw2)                                                                                   \
  DO(gnutls_pubkey_export_rsa_raw2)                                                                                   \
  DO(gnutls_pubkey_import)                                                                                            \
  DO(gnutls_pubkey_import_ecc_raw)                                                                                    \
  DO(gnutls_pubkey_import_privkey)                                                                                    \
  DO(gnutls_pubkey_import_rsa_raw)                                                                                    \
  DO(gnutls_pubkey_import_x509_raw)                                                                                   \
  DO(gnutls_pubkey_init)                                                                                              \
  DO(gnutls_pubkey_verify_data2)                                                                                      \
  DO(gnutls_record_recv)                                                                                              \
  DO(gnutls_record_send)                                                                                              \
  DO(gnutls_rnd)                                                                                                      \
  DO(gnutls_server_name_get)                                                                                          \
  DO(gnutls_server_name_set)                                                                                          \
  DO(gnutls_session_ext_register)                                                                                     \
  DO(gnutls_session_get_data2)                                                                                        \
  DO(gnutls_session_get_flags)                                                                                        \
  DO(gnutls_session_get_ptr)                                                                                          \
  DO(gnutls_session_is_resumed)                                                                                       \
  DO(gnutls_session_set_data)                                                                                         \
  DO(gnutls_session_set_ptr)                                                                                          \
  DO(gnutls_session_set_verify_function)                                                                              \
  DO(gnutls_session_ticket_enable_server)                                                                             \
  DO(gnutls_session_ticket_send)                                                                                      \
  DO(gnutls_strerror)                                                                                                 \
  DO(gnutls_transport_set_errno)                                                                                      \
  DO(gnutls_transport_set_ptr)                                                                                        \
  DO(gnutls_transport_set_ptr2)                                                                                       \
  DO(gnutls_transport_set_pull_function)                                                                              \
  DO(gnutls_transport_set_push_function)                                                                              \
  DO(gnutls_x509_crt_deinit)                                                                                          \
  DO(gnutls_x509_crt_export2)                                                                                         \
  DO(gnutls_x509_crt_get_activation_time)                                                                             \
  DO(gnutls_x509_crt_get_ca_status)                                                                                   \
  DO(gnutls_x509_crt_get_dn3)                                                                                         \
  DO(gnutls_x509_crt_get_expiration_time)                                                                             \
  DO(gnutls_x509_crt_get_fingerprint)                                                                                 \
  DO(gnutls_x509_crt_get_issuer_dn3)                                                                                  \
  DO(gnutls_x509_crt_get_key_id)                                                                                      \
  DO(gnutls_x509_crt_get_key_purpose_oid)                                                                             \
  DO(gnutls_x509_crt_get_subject_alt_name)                                                                            \
  DO(gnutls_x509_crt_get_subject_key_id)                                                                              \
  DO(gnutls_x509_crt_import)                                                                                          \
  DO(gnutls_x509_crt_init)                                                                                            \
  DO(gnutls_x509_crt_set_activation_time)                                                                             \
  DO(gnutls_x509_crt_set_authority_key_id)                                                                            \
  DO(gnutls_x509_crt_set_basic_constraints)                                                                           \
  DO(gnutls_x509_crt_set_dn_by_oid)                                                                                   \
  DO(gnutls_x509_crt_set_expiration_time)                                                                             \
  DO(gnutls_x509_crt_set_key)                                                                                         \
  DO(gnutls_x509_crt_set_key_purpose_oid)                                                                             \
  DO(gnutls_x509_crt_set_key_usage)                                                                                   \
  DO(gnutls_x509_crt_set_name_constraints)                                                                            \
  DO(gnutls_x509_crt_set_pubkey)                                                                                      \
  DO(gnutls_x509_crt_set_serial)                                                                                      \
  DO(gnutls_x509_crt_set_subject_alt_name)                                                                            \
  DO(gnutls_x509_crt_set_subject_key_id)                                                                              \
  DO(gnutls_x509_crt_set_version)                                                                                     \
  DO(gnutls_x509_crt_sign2)                                                                                           \
  DO(gnutls_x509_crt_verify)                                                                                          \
  DO(gnutls_x509_name_constraints_add_permitted)                                                                      \
  DO(gnutls_x509_name_constraints_deinit)                                                                             \
  DO(gnutls_x509_name_constraints_init)                                                                               \
  DO(gnutls_x509_privkey_deinit)                                                                                      \
  DO(gnutls_x509_privkey_export2)                                                                                     \
  DO(gnutls_x509_privkey_export2_pkcs8)                                                                               \
  DO(gnutls_x509_privkey_generate)                                                                                    \
  DO(gnutls_x509_privkey_import2)                                                                                     \
  DO(gnutls_x509_privkey_init)
#include "../lazy_library.h"

LAZY_HIDDEN void serai_gnutls_load(void);
void serai_gnutls_load(void) { lazy_load_or_exit(); }

const char *serai_gnutls_try_load(void);
const char *serai_gnutls_try_load(void) { return lazy_try_load(); }

void serai_gnutls_free(void *memory);
void serai_gnutls_free(void *memory) {
  // What there is to free came from the library, so it is loaded; gnutls_free is a variable that holds a function.
  void (**release)(void *) = dlsym(lazy_handle, "gnutls_free");
  if (release) (*release)(memory);
}
