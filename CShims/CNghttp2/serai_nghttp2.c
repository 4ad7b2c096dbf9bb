#define LIBRARY_NAMES "libnghttp2.so.14"
#define LIBRARY_PACKAGE "libnghttp2-14"
#define LIBRARY_RHEL_PACKAGE "libnghttp2"
#define LAZY_LOADER "serai_nghttp2_load"
#define LAZY_FUNCTIONS(DO)                                                                                            \
  DO(nghttp2_hd_inflate_del)                                                                                          \
  DO(nghttp2_hd_inflate_end_headers)                                                                                  \
  DO(nghttp2_hd_inflate_hd2)                                                                                          \
  DO(nghttp2_hd_inflate_new)                                                                                          \
  DO(nghttp2_http2_strerror)                                                                                          \
  DO(nghttp2_session_callbacks_del)                                                                                   \
  DO(nghttp2_session_callbacks_new)                                                                                   \
  DO(nghttp2_session_callbacks_set_on_data_chunk_recv_callback)                                                       \
  DO(nghttp2_session_callbacks_set_on_header_callback)                                                                \
  DO(nghttp2_session_callbacks_set_on_stream_close_callback)                                                          \
  DO(nghttp2_session_check_request_allowed)                                                                           \
  DO(nghttp2_session_client_new)                                                                                      \
  DO(nghttp2_session_del)                                                                                             \
  DO(nghttp2_session_mem_recv)                                                                                        \
  DO(nghttp2_session_mem_send)                                                                                        \
  DO(nghttp2_session_resume_data)                                                                                     \
  DO(nghttp2_session_want_read)                                                                                       \
  DO(nghttp2_session_want_write)                                                                                      \
  DO(nghttp2_strerror)                                                                                                \
  DO(nghttp2_submit_request)                                                                                          \
  DO(nghttp2_submit_rst_stream)                                                                                       \
  DO(nghttp2_submit_settings)
#include "../lazy_library.h"

LAZY_HIDDEN void serai_nghttp2_load(void);
void serai_nghttp2_load(void) { lazy_load_or_exit(); }

const char *serai_nghttp2_try_load(void);
const char *serai_nghttp2_try_load(void) { return lazy_try_load(); }
